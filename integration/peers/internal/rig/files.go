package rig

import (
	"errors"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func ReadFile(b testing.TB, name string) string {
	b.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		b.Fatal(err)
	}
	return string(text)
}

func WriteFile(b testing.TB, name, text string) {
	b.Helper()
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		b.Fatal(err)
	}
}

// Overwrite writes and syncs, as a log does.
func Overwrite(file *os.File, data []byte, at int64) error {
	_, err := file.WriteAt(data, at)
	return errors.Join(err, unix.Fdatasync(int(file.Fd())))
}
