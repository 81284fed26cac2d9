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
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/pushd/pushd/integration/internal/harness"
)

// fullSize is the record of a packed file's size: the zeros at its end are left out.
const fullSize = "PUSHD.size"

// packWindow lets the compressor find a file's copy in the preceding directory.
const packWindow = 32 << 20

// packedFile is a file in one of the directories of an archive.
type packedFile struct{ dir, path string }

// pack writes directories, by their names in the archive, to a .tar.zst file. Files with the same path are neighbors, so
// three replicas take little more space than one.
func pack(t *testing.T, dirs map[string]string, to string) {
	t.Helper()
	var files []packedFile
	for name, dir := range dirs {
		err := fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.Type().IsRegular() && !strings.HasSuffix(path, ".free") {
				files = append(files, packedFile{name, path})
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	slices.SortFunc(files, func(a, b packedFile) int { return cmp.Or(cmp.Compare(a.path, b.path), cmp.Compare(a.dir, b.dir)) })

	var archive bytes.Buffer
	z, err := zstd.NewWriter(&archive, zstd.WithEncoderLevel(zstd.SpeedBetterCompression), zstd.WithWindowSize(packWindow))
	if err != nil {
		t.Fatal(err)
	}
	w := tar.NewWriter(z)
	for _, f := range files {
		err := packFile(w, filepath.Join(f.dir, f.path), filepath.Join(dirs[f.dir], f.path))
		if err != nil {
			t.Fatal(err)
		}
	}
	err = cmp.Or(w.Close(), z.Close())
	if err != nil {
		t.Fatal(err)
	}
	harness.WriteFile(t, to, archive.String())
}

func packFile(w *tar.Writer, name, path string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	size := len(text)
	text = bytes.TrimRight(text, "\x00")
	err = w.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(text)), Format: tar.FormatPAX, PAXRecords: map[string]string{fullSize: fmt.Sprint(size)}})
	if err != nil {
		return err
	}
	_, err = w.Write(text)
	return err
}

// unpack is the reverse of pack. It skips the directories that dirs does not name.
func unpack(t *testing.T, from string, dirs map[string]string) {
	t.Helper()
	z, err := zstd.NewReader(strings.NewReader(harness.FileText(t, from)))
	if err != nil {
		t.Fatal(err)
	}
	defer z.Close()
	extract(t, z, func(name string) (string, bool) {
		dir, path, _ := strings.Cut(name, "/")
		return filepath.Join(dirs[dir], path), dirs[dir] != ""
	})
}

// UnpackNodes extracts a .tar.gz file, as the releases up to 0.8.0 have them.
func UnpackNodes(t *testing.T, from, dir string) {
	t.Helper()
	z, err := gzip.NewReader(strings.NewReader(harness.FileText(t, from)))
	if err != nil {
		t.Fatal(err)
	}
	extract(t, z, func(name string) (string, bool) { return filepath.Join(dir, name), true })
}

// extract writes each wanted file of a tar archive to its destination.
func extract(t *testing.T, archive io.Reader, destination func(name string) (path string, wanted bool)) {
	t.Helper()
	for r := tar.NewReader(archive); ; {
		h, err := r.Next()
		if err == io.EOF {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		path, wanted := destination(h.Name)
		if !wanted {
			continue
		}
		err = unpackFile(path, h, r)
		if err != nil {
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
