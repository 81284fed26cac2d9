package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/config"
	"github.com/pushd/pushd/cmd/pushd/internal/testfile"
	"github.com/pushd/pushd/cmd/pushd/internal/usage"
)

// realSecret is valid as every kind of secret. Its start, secretMark, must never be shown.
const realSecret, secretMark = "k9Tq2xLm4vB8nC1zR7yW3eU6iO0pA5sD2fG9hJ4kM8Q=", "k9Tq2xLm4v"

// secretForm says how a secret is given to a setting: %s stands for it in the value or in a file.
type secretForm struct {
	value string
	files map[string]string
}

var secretForms = map[string][]secretForm{
	"cluster-key-file":    {{"f", map[string]string{"f": "# production\n%s\n"}}},
	"auth-hs256-key-file": {{"f", map[string]string{"f": "// production\r\n%s\r\n"}}},
	"webhook-proxy":       {{value: "http://u:%s@127.0.0.1:1"}, {value: "u:%s@127.0.0.1:1"}},
	"otlp-endpoint":       {{value: "http://u:%s@127.0.0.1:1"}},
	"pusher-app":          {{value: "1:k:%s"}},
	"pusher-apps-file": {
		{"f", map[string]string{"f": "- id: 1\n  key: k\n  secret: >-\n    %s\n"}},
		{"f", map[string]string{"f": "- {id: 1, key: k, secret_file: s}", "s": "# production\n%s\n"}},
	},
	"sources-file": {
		{"f", map[string]string{"f": "- name: s\n  scheme: github\n  topic: t\n  secrets:\n  - >-\n    %s\n"}},
		{"f", map[string]string{"f": "- {name: s, scheme: standard, topic: t, secret_file: s}", "s": "# production\n%s\n"}},
	},
}

// withoutSecret are the settings that sound as if they had one. A private key has a format that no placeholder has.
var withoutSecret = []string{"tls-key-file", "webpush-key-file", "auth-public-key-file", "auth-keys-file", "auth-jwks-url", "insecure-cluster"}

func TestEverySettingWithASecretUsesTheOneReader(t *testing.T) {
	if testing.Short() {
		t.Skip("uses much data")
	}
	soundsSecret := regexp.MustCompile("^\\S*(key|token)|(?i:secret|password|credential)|`URL`|shared key|cluster key")
	for _, flag := range config.Flags() {
		s, name := flag.(usage.Flag), flag.Names()[0]
		if soundsSecret.MatchString(name+" "+s.GetUsage()) && secretForms[name] == nil && !slices.Contains(withoutSecret, name) {
			t.Errorf("%s seems to take a secret; add it to secretForms or to withoutSecret", name)
		}
		for _, form := range secretForms[name] {
			for _, source := range []string{"flag", "variable", "file"} {
				t.Run(name+"/"+source, func(t *testing.T) { testSecretSetting(t, s, form, source) })
			}
		}
	}
}

func testSecretSetting(t *testing.T, s usage.Flag, form secretForm, source string) {
	name, isURL := s.Names()[0], strings.Contains(s.GetUsage(), "`URL`")
	t.Chdir(t.TempDir())
	t.Setenv("APP_SECRET", realSecret)
	give := func(secret string) []string {
		for name, text := range form.files {
			testfile.Save(t, name, strings.ReplaceAll(text, "%s", secret))
		}
		value, file, flags := strings.ReplaceAll(form.value, "%s", secret), "", []string{"--config", "c.yaml"}
		switch source {
		case "flag":
			flags = append(flags, "--"+name, value)
		case "variable":
			t.Setenv(s.GetEnvVars()[0], value)
		default:
			file = fmt.Sprintf("%s: %q\n", strings.ReplaceAll(name, "-", "_"), value)
		}
		testfile.Save(t, "c.yaml", file)
		return flags
	}
	for _, placeholder := range []string{"$UNSET_SIGNING_SECRET", "${UNSET_SIGNING_SECRET}", "$(UNSET_SIGNING_SECRET)", "%UNSET_SIGNING_SECRET%", "{{UNSET_SIGNING_SECRET}}", "env('UNSET_SIGNING_SECRET')"} {
		flags := give(placeholder)
		code, _, talk := pushd("", append([]string{"config", "check"}, flags...)...)
		if code != exitUsage || !strings.Contains(talk, "UNSET_SIGNING_SECRET") {
			t.Errorf("%s: check exits with %d, %s; want 2 and the placeholder", placeholder, code, talk)
		}
		if _, err := loadedConfig(flags); err == nil && !isURL { // another server checks the password of a URL
			t.Errorf("%s: a node would start", placeholder)
		}
	}
	for _, secret := range []string{realSecret, "$APP_SECRET", "${APP_SECRET}"} {
		flags := give(secret)
		cfg, err := loadedConfig(flags)
		if err != nil || len(cfg.Problems) > 0 {
			t.Fatalf("%s: got %v, %q, want a valid configuration", secret, err, cfg.Problems)
		}
		if all, _ := json.Marshal(cfg.Config); !strings.Contains(string(all), secretMark) && (form.files == nil || len(cfg.PusherApps) > 0) {
			t.Errorf("%s: the node does not get the secret: %s", secret, all)
		}
		var shown strings.Builder
		slog.New(slog.NewJSONHandler(&shown, nil)).Info("", "config", cfg.Config)
		_, out, talk := pushd("", append([]string{"config", "show"}, flags...)...)
		if fmt.Fprintf(&shown, "%s%s%s%+v%#v", out, talk, cfg.Described(), cfg.Config, cfg.Config); strings.Contains(shown.String(), secretMark) {
			t.Errorf("%s: the secret is shown in %s", secret, &shown)
		}
	}
}

// loadedConfig reads and checks settings as the agent does.
func loadedConfig(flags []string) (cfg *config.Node, err error) {
	cfg = new(config.Node)
	app := &cli.App{Flags: config.Flags(), Action: func(c *cli.Context) error {
		read, err := config.Read(c, version())
		if err != nil {
			return err
		}
		cfg = read
		return cfg.Validate()
	}}
	err = app.Run(append([]string{"pushctl"}, flags...))
	return cfg, err
}

func TestTheDebugCommandLineShowsNoSecretSetting(t *testing.T) {
	args := os.Args
	t.Cleanup(func() { os.Args = args }) // after the node has stopped
	os.Args = []string{"pushctl", "agent"}
	for name, forms := range secretForms {
		for _, form := range forms {
			value := strings.ReplaceAll(form.value, "%s", realSecret)
			os.Args = append(os.Args, "--"+name, value, "--"+name+"="+value)
		}
	}
	response, err := http.Get(startNode(t) + "/debug/pprof/cmdline")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if text, _ := io.ReadAll(response.Body); strings.Contains(string(text), secretMark) || !strings.Contains(string(text), "--pusher-app") {
		t.Errorf("got %q, want the flags without their secrets", text)
	}
}

func TestDoubtfulPusherSecretsLoadButFailTheCheck(t *testing.T) {
	runSettingCases(t, []settingCase{
		{flags: `--pusher-app 1001:key:"secret"`, want: "pusher_app=1001:key:xxxxx", problem: "quotes"},
		{flags: "--pusher-app 1001:a:b;1002:c:d", want: "pusher_app=1001:a:xxxxx", problem: "another app"},
		{flags: "--pusher-app 1001:a:s$e%c[r]e:t;", want: "pusher_app=1001:a:xxxxx"},
		{flags: "--pusher-app $APPS", env: "APPS=1:a:$k9Tq,2:b:t", want: "pusher_app=1:a:xxxxx"},
		{flags: "--pusher-app ${NO_ID:-1}:a:$PUSHD_AUTH_SECRET", env: "PUSHD_AUTH_SECRET=a, b", want: "pusher_app=1:a:xxxxx"},
	})
}

func TestATokenIsReadAsASecret(t *testing.T) {
	t.Setenv("CI_TOKEN", "a.b.c")
	for text, want := range map[string]string{"// ci\nBearer $CI_TOKEN\n": "a.b.c", "#a.b.c": "", "${{ secrets.TOKEN }}": "error", "Bearer undefined": "error"} {
		if got, err := parseToken([]byte(text)); (err != nil) != (want == "error") || err == nil && got != want {
			t.Errorf("%q: got %q, %v, want %s", text, got, err, want)
		}
	}
}
