package keyfile

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// A node that runs as another user reads the files of keys by their group.
func TestChangingAFileOfKeysKeepsItsGroupAndMode(t *testing.T) {
	group := os.Getegid()
	if os.Geteuid() == 0 {
		group++ // root may give a file to any group
	}
	for name, change := range map[string]func(path string) error{
		"keygen":      AddClusterKey,
		"keyring add": func(path string) error { _, err := AcceptClusterKeys(path, nil); return err },
		"token --api-key": func(path string) error {
			_, err := AddAPIKey(path, "billing", map[string][]string{"orders.**": {"pub"}}, nil)
			return err
		},
	} {
		path := filepath.Join(t.TempDir(), "keys")
		if err := AddClusterKey(path); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(path, 0o640); err != nil {
			t.Fatal(err)
		}
		if err := os.Chown(path, -1, group); err != nil {
			t.Fatal(err)
		}
		if err := change(path); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if got := int(info.Sys().(*syscall.Stat_t).Gid); got != group || info.Mode().Perm() != 0o640 {
			t.Errorf("%s: got group %d and mode %o, want %d and 640", name, got, info.Mode().Perm(), group)
		}
	}
}
