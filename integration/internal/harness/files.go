package harness

import (
	"os"
	"path/filepath"
	"testing"
)

func FileText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func WriteFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// Files lists the matches of a valid pattern in the data directory.
func (p *Process) Files(pattern string) []string {
	found, _ := filepath.Glob(filepath.Join(p.Dir, pattern))
	return found
}

func CopyFiles(t *testing.T, from, to string, names ...string) {
	t.Helper()
	for _, name := range names {
		text, err := os.ReadFile(filepath.Join(from, name))
		if err != nil {
			t.Fatal(err)
		}
		WriteFile(t, filepath.Join(to, name), string(text))
	}
}
