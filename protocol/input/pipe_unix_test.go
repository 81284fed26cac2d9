//go:build unix

package input

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func wantContents(t *testing.T, path, want string) {
	t.Helper()
	got, err := ReadBytes(path)
	if string(got) != want || err != nil {
		t.Fatalf("got %q and %v, want %q", got, err, want)
	}
	clear(got) // the caller owns it
}

func TestAPipeKeepsItsContentsUntilItIsWrittenAgain(t *testing.T) {
	path := filepath.Join(t.TempDir(), "fifo")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	written := make(chan error, 1)
	go func() { written <- os.WriteFile(path, []byte("first"), 0o600) }()
	wantContents(t, path, "first")
	if err := <-written; err != nil {
		t.Fatal(err)
	}
	wantContents(t, path, "first")

	writer, err := os.OpenFile(path, os.O_RDWR, 0) // unlike O_WRONLY, it waits for no reader
	if err != nil {
		t.Fatal(err)
	}
	second := string(make([]byte, 4<<20)) // more than a pipe holds, so the writer stays until it is read
	go func() {
		_, err := writer.WriteString(second)
		written <- errors.Join(err, writer.Close())
	}()
	for range 2 {
		if got, err := ReadBytes(path); string(got) != second || err != nil {
			t.Fatalf("got %d bytes and %v, want the second writer's %d", len(got), err, len(second))
		}
	}
	if err := <-written; err != nil {
		t.Fatal(err)
	}
}

func TestAnEmptiedFileIsEmpty(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keys")
	for _, text := range []string{"key", ""} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		wantContents(t, path, text)
	}
}
