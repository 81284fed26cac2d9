package e2e

import (
	"errors"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/gobwas/ws"

	"github.com/pushd/pushd/integration/internal/harness"
)

func TestPusherAppsReloadAndKeepTheirSecrets(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "apps.yaml")
	harness.WriteFile(t, filepath.Join(dir, "secret"), "rotated-secret\n")
	const rotated = "- {id: rotated, key: rotated-key, secret_file: secret}\n"
	harness.WriteFile(t, file, rotated+"- {id: removed, key: removed-key, secret: removed-secret}")
	flags := []string{"--pusher-app", "kept:kept-key:kept-secret", "--pusher-app=b:b-key:b-secret", "--pusher-apps-file", file, "--max-readers", "3"}
	p := harness.StartNode(t, "n1", flags...)
	app := func(id string) pusherApp { return pusherApp{t, id, p} }
	kept, old, removed := app("kept").connect("c"), app("rotated").connect("private-c"), app("removed").connect()
	app("kept").dial("protocol=7", ws.Dialer{}).expect("close 4100")
	reload := func(text, logged string) {
		harness.WriteFile(t, file, text)
		p.Send(syscall.SIGHUP)
		p.Wait(logged, func() error {
			if !strings.Contains(p.Stderr.String(), logged) {
				return errors.New("not logged")
			}
			return nil
		})
	}
	reload("- {id: a, key: a, secret a-secret}", "settings not reloaded")
	removed.ping()
	harness.WriteFile(t, filepath.Join(dir, "secret"), "new-secret")
	reload(rotated+"- {id: added, key: added-key, secret: added-secret}", "settings reloaded")
	old.expect("error 4200…", "close 4200")
	removed.expect("error 4001…", "close 4001")
	app("rotated").want("/channels", "", "401 …invalid signature…")
	app("added").trigger("c", "x", "")
	kept.ping()

	var shown strings.Builder
	shown.WriteString(p.Stderr.String() + harness.Printed(t, append([]string{"config", "show"}, flags...)...))
	for _, path := range []string{"/debug/config", "/debug/log", "/debug/pprof/cmdline", "/v1/pusher/apps", "/metrics"} {
		_, text := p.Ask(http.MethodGet, path, "")
		shown.WriteString(text)
	}
	for text, want := range map[string]bool{"-secret": false, "kept:kept-key:xxxxx": true, `pushd_pusher_connections{app="kept"} 1`: true, `pushd_pusher_triggered_total{app="added"} 1`: true} {
		if got := strings.Contains(shown.String(), text); got != want {
			t.Errorf("the node shows %q: got %v, want %v", text, got, want)
		}
	}
	p.Terminate()
	if kept.expect("close 4200"); !strings.Contains(kept.closeReason, "draining") {
		t.Errorf("got the close reason %q, want it to name the drain", kept.closeReason)
	}
}
