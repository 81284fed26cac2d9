package tool

import (
	"crypto/sha256"
	"encoding/hex"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

// NpmPackages returns a directory whose node_modules has the packages that the
// lock file in project pins. It is in the user's cache: some npm packages contain
// Go files, which Go's tools would find in the checkout.
func NpmPackages(t testing.TB, project string) string {
	t.Helper()
	npm := Find(t, "npm")
	lock, err := os.ReadFile(filepath.Join(project, "package-lock.json"))
	if err != nil {
		t.Fatal(err)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		Missing(t, "npm packages need a cache directory: "+err.Error())
	}
	sum := sha256.Sum256(lock)
	dir := filepath.Join(cache, "pushd-test", "npm-"+hex.EncodeToString(sum[:8]))
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		t.Fatal(err)
	}
	turn := lockFile(t, dir+".lock") // tests that start together share one installation
	defer turn.Close()
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	fresh, err := os.MkdirTemp(filepath.Dir(dir), "new-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(fresh)
	manifest, err := os.ReadFile(filepath.Join(project, "package.json"))
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string][]byte{"package.json": manifest, "package-lock.json": lock} {
		if err := os.WriteFile(filepath.Join(fresh, name), text, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	install := exec.Command(npm, "ci", "--include=dev", "--ignore-scripts", "--no-audit", "--no-fund")
	install.Dir = fresh
	if out, err := install.CombinedOutput(); err != nil {
		Missing(t, "npm packages can't be installed: "+err.Error()+"\n"+string(out))
	}
	err = os.Rename(fresh, dir)
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// lockFile waits for an exclusive lock, which lasts until the file is closed.
func lockFile(t testing.TB, path string) *os.File {
	t.Helper()
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	err = syscall.Flock(int(file.Fd()), syscall.LOCK_EX)
	if err != nil {
		_ = file.Close()
		t.Fatalf("lock %s: %v", path, err)
	}
	return file
}
