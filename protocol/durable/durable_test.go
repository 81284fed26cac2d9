package durable

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
)

func create(t *testing.T, path string) *os.File {
	t.Helper()
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err != nil {
		t.Fatal(err)
	}
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return f
}

// watch guards a directory, and returns the failures that it reports.
func watch(t *testing.T, dir string, sync func(*os.File) error) *[]error {
	var failures []error
	g := Watch(Options{Dir: dir, Failed: func(err error) { failures = append(failures, err) }, Sync: sync})
	t.Cleanup(g.Close)
	return &failures
}

// failOnce fails as Linux does.
func failOnce() func(*os.File) error {
	next := error(syscall.EIO)
	return func(*os.File) (err error) {
		err, next = next, nil
		return err
	}
}

func TestNoSyncSucceedsAfterOneHasFailed(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, dir := range []string{"data", "./data/", ".", t.TempDir()} {
		t.Run(dir, func(t *testing.T) {
			failures := watch(t, dir, failOnce())
			first, other := create(t, filepath.Join(dir, "part", "a")), create(t, filepath.Join(dir, "b"))
			for i, err := range []error{SyncData(first), Sync(first), Sync(other), SyncData(other), SyncDir(dir)} {
				if !errors.Is(err, syscall.EIO) || !strings.Contains(err.Error(), first.Name()) {
					t.Errorf("sync %d: got %v, want the failure of %s", i, err, first.Name())
				}
			}
			if len(*failures) != 1 {
				t.Errorf("got the reports %v, want one", *failures)
			}
		})
	}
}

func TestAFailureStaysInItsDirectory(t *testing.T) {
	root := t.TempDir()
	watch(t, filepath.Join(root, "n1"), failOnce())
	failures := watch(t, filepath.Join(root, "n10"), nil)
	_ = Sync(create(t, filepath.Join(root, "n1", "a")))
	err := errors.Join(Sync(create(t, filepath.Join(root, "n10", "a"))), SyncData(create(t, filepath.Join(root, "unguarded"))))
	if err != nil || len(*failures) > 0 {
		t.Errorf("got %v and the reports %v, want none", err, *failures)
	}
}

func TestASyncThatNeverBeganIsNoFailure(t *testing.T) {
	dir := t.TempDir()
	failures := watch(t, dir, nil)
	closed := create(t, filepath.Join(dir, "closed"))
	_ = closed.Close()
	for i, err := range []error{Sync(closed), SyncData(closed), SyncDir(filepath.Join(dir, "missing"))} {
		if err == nil {
			t.Errorf("call %d has succeeded", i)
		}
	}
	err := SyncDir(dir)
	if err != nil || len(*failures) > 0 {
		t.Errorf("got %v and the reports %v, want none", err, *failures)
	}
}

func TestASyncSharesTheFailureOfOneThatOverlapsIt(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		fail, proceed := failOnce(), make(chan struct{})
		watch(t, dir, func(f *os.File) error {
			err := fail(f)
			if err != nil {
				<-proceed
			}
			return err
		})
		f, results := create(t, filepath.Join(dir, "a")), make(chan error, 2)
		for range 2 {
			go func() { results <- Sync(f) }()
			synctest.Wait()
		}
		close(proceed)
		for range 2 {
			if err := <-results; !errors.Is(err, syscall.EIO) {
				t.Errorf("got %v, want the failure", err)
			}
		}
	})
}
