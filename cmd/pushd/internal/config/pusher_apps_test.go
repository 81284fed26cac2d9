package config

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/pushd/pushd/cmd/pushd/internal/testfile"
	"github.com/pushd/pushd/edge/pusher"
	"github.com/pushd/pushd/protocol/input"
)

func loadApps(t *testing.T, file string, specs ...string) ([]pusher.App, error) {
	c := &Node{pusher: pusherSources{specs, filepath.Join(t.TempDir(), "apps.yaml")}}
	if err := os.WriteFile(c.pusher.file, []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	err := c.loadPusherApps()
	return c.PusherApps, err
}

func TestPusherAppsKeepTheSpellingOfTheirValues(t *testing.T) {
	t.Setenv("APP_SECRET", "a, b")
	got, err := loadApps(t, "\ufeff# apps\r\n"+`
- id: 007
  key: 1e5
  secret: ${APP_SECRET}
  enabled: no
  store: false
  client_events: off
  subscription_count: yes
  max_connections: 10
  origins: [HTTPS://App.example.com/, "https://*.example.org"]
`, "a:b:c:d")
	want := []pusher.App{{ID: "a", Key: "b", Secret: "c:d"}, {
		ID: "007", Key: "1e5", Secret: "a, b", Disabled: true, Ephemeral: true, NoClientEvents: true, SubscriptionCount: true,
		MaxConnections: 10, Origins: []string{"https://app.example.com", "https://*.example.org"},
	}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
}

func TestErrorsAboutPusherAppsNameTheCauseButNoSecret(t *testing.T) {
	for _, c := range [][3]string{
		{"[]", "1:hunter2", "ID:KEY:SECRET"},
		{"[]", "a.b:k:hunter2", "the ID"},
		{"[]", "1:hunter2/:s", "the key"},
		{"[]", "1:k:", "secret is missing"},
		{"[]", "1:k:${UNSET}", "not set"},
		{"[]", "1:k:hunter2 2:k:hunter2", "app 2: duplicate key"},
		{"- {id: 1, key: j, secret: hunter2}", "1:k:s", "apps.yaml:1: duplicate ID"},
		{"", "", "empty"},
		{"1:k:hunter2", "", "want a list"},
		{"- id: 1\n  secrets: hunter2", "", "did you mean secret?"},
		{"- id: 1\n  secret: \"hunter2", "", "apps.yaml:2: invalid YAML"},
		{"- secret: *hunter2", "", "quote"},
		{"- <<: *hunter2", "", "no earlier app has this anchor"},
		{"- &a {<<: *a}", "", "no earlier app has this anchor"},
		{"- secret: {hunter2: x}", "", "not a mapping"},
		{"- store: hunter2", "", "true or false"},
		{"- max_connections: -1", "", "positive"},
		{"- secret_file: absent", "", "absent"},
	} {
		if _, err := loadApps(t, c[0], strings.Fields(c[1])...); err == nil || !strings.Contains(err.Error(), c[2]) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("file %q, flags %q: got %v, want %q without the secret", c[0], c[1], err, c[2])
		}
	}
}

func TestPusherAppsShareFieldsThroughAnchors(t *testing.T) {
	got, err := loadApps(t, `&apps
- &first {id: 1, key: a, secret: &secret s, store: false, max_connections: 5}
- &second
  id: 2
  max_connections: 6
  <<: *first
  key: b
- !!map {<<: [*second, *first], id: 3, key: c, secret: *secret, store: true}
`)
	want := []pusher.App{
		{ID: "1", Key: "a", Secret: "s", Ephemeral: true, MaxConnections: 5},
		{ID: "2", Key: "b", Secret: "s", Ephemeral: true, MaxConnections: 6},
		{ID: "3", Key: "c", Secret: "s", MaxConnections: 6},
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
}

func TestAMappingUnderPusherAppPointsToTheAppsFile(t *testing.T) {
	for _, value := range []string{"{id: 1, secret: hunter2}", "\n  - id: 1\n    secret: hunter2", "\n  - &a {secret: hunter2}", "\n  - 1:k: hunter2"} {
		err := parseConfig("pushd.yaml", []byte("pusher_app: "+value), &Node{})
		if err == nil || !strings.Contains(err.Error(), "ID:KEY:SECRET") || !strings.Contains(err.Error(), "pusher_apps_file") || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want both accepted forms and no secret", value, err)
		}
	}
}

func TestASecretFileHasCommentsButItsOnlyLineMayStartWithAHash(t *testing.T) {
	file := t.TempDir() + "/secret"
	for text, want := range map[string]string{"# paste the secret here\n": "", "a\nb\n": "", "#k9Tq\n": "#k9Tq", "$k9Tq": "$k9Tq", testfile.PowerShell("# app 1\nk9Tq\n"): "k9Tq"} {
		testfile.Save(t, file, text)
		if apps, err := loadApps(t, "- {id: 1, key: k, secret_file: "+file+"}"); (err != nil) != (want == "") || err == nil && apps[0].Secret != want {
			t.Errorf("%q: got %v, want the secret %q", text, err, want)
		}
	}
}

func TestAPublicKeyIsNoSecretOfAPusherApp(t *testing.T) {
	secret, _ := input.ParseSecret("pk_live_" + sourceSecret)
	if err := new(appList).add(pusher.App{ID: "1", Key: "k"}, secret); err == nil || !strings.Contains(err.Error(), "publishable") {
		t.Errorf("got %v, want the kind of key", err)
	}
}
