package segment

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
)

func TestAFileOfSeveralPiecesIsWrittenWhole(t *testing.T) {
	path, want := filepath.Join(t.TempDir(), "file"), make([]byte, 2*syncBytes+1)
	_, _ = rand.NewChaCha8([32]byte{}).Read(want) // never fails
	err := WriteSynced(path, want)
	if err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(path)
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %d bytes and the error %v, want the %d that were written", len(got), err, len(want))
	}
}
