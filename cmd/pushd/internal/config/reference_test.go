package config

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

func TestTheFileThatInitWritesIsGoodWithEverySettingInUse(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.yaml")
	text := regexp.MustCompile(`(?m)^( *)# ([a-z0-9_]+: )`).ReplaceAllString(Template(), "$1$2")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg := &Node{origins: map[string]string{}}
	if err := readConfigFile(path, cfg); err != nil {
		t.Fatal(err)
	}
	if err := cfg.Validate(); err != nil {
		t.Error(err)
	}
	if got, want := len(cfg.origins), len(settings()); got != want {
		t.Errorf("got %d settings, want all %d", got, want)
	}
	if len(cfg.Join) != 0 {
		t.Errorf("got %q to join, want none", cfg.Join)
	}
}
