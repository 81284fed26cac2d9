package config

import (
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/pushd/pushd/cmd/pushd/internal/testfile"
)

func TestAChangedSecretFileIsReloaded(t *testing.T) {
	t.Chdir(t.TempDir())
	mount := func(secret string) { // as Kubernetes does
		dir := t.TempDir()
		testfile.Save(t, dir+"/secret", secret)
		if err := os.Symlink(dir, "next"); err != nil {
			t.Skip(err)
		}
		if err := os.Rename("next", "mounted"); err != nil {
			t.Fatal(err)
		}
	}
	mount(sourceSecret + "-1")
	testfile.Save(t, "sources.yaml", "- {name: s, scheme: github, topic: in, secret_file: mounted/secret}")
	testfile.Save(t, "apps.yaml", "- {id: 1, key: k, secret_file: mounted/secret}")
	c := &Node{sources: "sources.yaml", pusher: pusherSources{file: "apps.yaml"}}
	if err := c.LoadLists(); err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	w := listWatcher{log: slog.New(slog.NewTextHandler(&log, nil))}
	for _, step := range []struct {
		what   string
		change func()
		want   string
	}{
		{"nothing", func() {}, "false in -1 -1"},
		{"a new secret", func() { mount(sourceSecret + "-2") }, "true in -2 -2"},
		{"a placeholder", func() { mount("whsec_your_webhook_secret") }, "false in -2 -2"},
		{"still a placeholder", func() {}, "false in -2 -2"},
		{"a valid secret again", func() { mount(sourceSecret + "-3") }, "true in -3 -3"},
		{"half of the file of apps", func() { testfile.Save(t, "apps.yaml", "[]") }, "false in -3 -3"},
		{"another topic", func() {
			testfile.Save(t, "sources.yaml", "- {name: s, scheme: github, topic: other, secret_file: mounted/secret}")
		}, "true other -3 -3"},
	} {
		step.change()
		changed := w.poll(c)
		got := fmt.Sprint(changed, " ", c.Sources[0].Topic, " ", c.Sources[0].Secrets[0].Reveal(), " ", c.PusherApps[0].Secret)
		if got = strings.ReplaceAll(got, sourceSecret, ""); got != step.want {
			t.Errorf("after %s: got %q, want %q", step.what, got, step.want)
		}
	}
	if got := log.String(); strings.Count(got, "file not reloaded") != 2 || strings.Contains(got, sourceSecret) {
		t.Errorf("got the log %s, want one error per list, and no secret", got)
	}
}
