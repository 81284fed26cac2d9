package aged

import (
	"archive/tar"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/klauspost/compress/gzip"

	"github.com/pushd/pushd/integration/internal/harness"
)

// fullSize is the record of a packed file's size: the zeros at its end are left out.
const fullSize = "PUSHD.size"

// packNodes writes a folder to a compressed archive.
func packNodes(t *testing.T, dir, to string) {
	t.Helper()
	var archive bytes.Buffer
	z := gzip.NewWriter(&archive)
	w := tar.NewWriter(z)
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() || strings.HasSuffix(path, ".free") {
			return err
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		name, err := filepath.Rel(dir, path)
		if err != nil {
			return err
		}
		size := len(text)
		text = bytes.TrimRight(text, "\x00")
		h := &tar.Header{Name: name, Mode: 0o600, Size: int64(len(text)), Format: tar.FormatPAX, PAXRecords: map[string]string{fullSize: fmt.Sprint(size)}}
		if err := w.WriteHeader(h); err != nil {
			return err
		}
		_, err = w.Write(text)
		return err
	})
	if err = cmp.Or(err, w.Close(), z.Close()); err != nil {
		t.Fatal(err)
	}
	harness.WriteFile(t, to, archive.String())
}

// UnpackNodes is the reverse of packNodes.
func UnpackNodes(t *testing.T, from, dir string) {
	t.Helper()
	f, err := os.Open(from)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if err == io.EOF {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		if err := unpackFile(filepath.Join(dir, h.Name), h, r); err != nil {
			t.Fatal(err)
		}
	}
}

func unpackFile(path string, h *tar.Header, content io.Reader) error {
	size, err := strconv.ParseInt(h.PAXRecords[fullSize], 10, 64)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return cmp.Or(err, f.Truncate(size), f.Close())
}
