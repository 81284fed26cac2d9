package config

import (
	"strings"
	"testing"
)

func FuzzConfigFile(f *testing.F) {
	f.Add("zone: &a !!str b\njoin: [*a, [c]]\nlimits:\n  max_readers: >-\n    1\n")
	f.Add("? data_dir\n: ~/${A:-b}\n<<: {role: *x}\n")
	f.Fuzz(func(t *testing.T, text string) {
		if err := parseConfig("c.yaml", []byte(text), &Node{origins: map[string]string{}}); err != nil && !strings.HasPrefix(err.Error(), "c.yaml:") {
			t.Errorf("%q: got %v, want the file's name first", text, err)
		}
	})
}
