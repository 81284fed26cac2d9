package cli

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol/wire"
)

// standardStream names standard input or output in place of a snapshot's file.
const standardStream = "-"

// isStandardOutput also recognizes other names for it, such as /dev/stdout.
func isStandardOutput(c *cli.Context, path string) bool {
	out := destination(c.App.Writer)
	if screen, ok := asTerminal(out); ok {
		out = screen.file
	}
	file, ok := out.(*os.File)
	if !ok || path == standardStream {
		return path == standardStream
	}
	a, _ := file.Stat()
	b, _ := os.Stat(path)
	null, _ := os.Stat(os.DevNull)
	return os.SameFile(a, b) && !os.SameFile(a, null)
}

// writeSnapshot passes the destination to save, and returns the bytes written. Only a regular file is
// replaced, atomically and behind any symbolic link. A pipe or a device is written in place.
func writeSnapshot(c *cli.Context, path string, save func(io.Writer) error) (size int64, err error) {
	if strings.EqualFold(filepath.Ext(path), ".gz") {
		save = compressed(save)
	}
	if isStandardOutput(c, path) {
		if _, screen := asTerminal(c.App.Writer); screen {
			return 0, usage.New("a snapshot is binary; redirect standard output, or name a file", usage.HelpFor(c))
		}
		return writeCounted(c.App.Writer, save)
	}
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		return writeAtomically(path, save)
	}
	target, _ := filepath.EvalSymlinks(path) // "" for a dangling link or an anonymous pipe
	switch info, err := os.Stat(target); {
	case err == nil && info.IsDir():
		return 0, usage.New("it is a directory; name a file in it", usage.HelpFor(c))
	case err == nil && info.Mode().IsRegular():
		return writeAtomically(target, save)
	}
	f, err := untilDone(c.Context, nil, func() (*os.File, error) { // a FIFO waits for its reader
		return os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	})
	if err != nil {
		return 0, err
	}
	size, err = writeCounted(f, save)
	return size, cmp.Or(err, f.Close())
}

func compressed(save func(io.Writer) error) func(io.Writer) error {
	return func(w io.Writer) error {
		packer := gzip.NewWriter(w)
		if err := save(packer); err != nil {
			return err // without its trailer, gzip reports the data as incomplete
		}
		return packer.Close()
	}
}

func writeAtomically(path string, save func(io.Writer) error) (size int64, err error) {
	f, err := os.CreateTemp(filepath.Dir(path), ".pushd-snapshot-*")
	if err != nil {
		return 0, err
	}
	defer func() { _ = os.Remove(f.Name()) }() // gone where it was renamed
	err = save(f)
	size, _ = f.Seek(0, io.SeekCurrent)
	if err = cmp.Or(err, f.Sync(), f.Close()); err != nil {
		return 0, err
	}
	return size, os.Rename(f.Name(), path)
}

type countingWriter struct {
	io.Writer
	size int64
}

func (w *countingWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	w.size += int64(n)
	return n, err
}

func writeCounted(w io.Writer, save func(io.Writer) error) (int64, error) {
	counted := &countingWriter{Writer: w}
	err := save(counted)
	return counted.size, err
}

// snapshotSource is a snapshot being read from a file or a pipe.
type snapshotSource struct {
	path  string
	file  *os.File  // nil for standard input
	plain io.Reader // decompressed
	spool *os.File  // see keep
	gzip  bool
}

func openSnapshot(c *cli.Context, path string) (s *snapshotSource, err error) {
	s, raw := &snapshotSource{path: path}, c.App.Reader
	if path != standardStream {
		if s.file, err = untilDone(c.Context, nil, func() (*os.File, error) { return os.Open(path) }); err != nil {
			return nil, err
		}
		raw = s.file
	} else if c.String("token-file") == standardStream {
		return nil, usage.New("standard input cannot hold both the token and the snapshot; set PUSHD_TOKEN", usage.HelpFor(c))
	}
	buffered := bufio.NewReader(raw)
	start, _ := untilDone(c.Context, nil, func() ([]byte, error) { return buffered.Peek(4) }) // reading the snapshot repeats an error
	if s.plain, err = buffered, c.Context.Err(); strings.HasPrefix(string(start), "\x1f\x8b") {
		s.gzip = true
		s.plain, err = gzip.NewReader(buffered)
	} else if tool := map[string]string{"\x28\xb5\x2f\xfd": "zstd", "\xfd7zX": "xz", "BZh9": "bzip2", "\x04\x22\x4d\x18": "lz4"}[string(start)]; tool != "" {
		err = fmt.Errorf("it is compressed with %s; pipe it through %[1]s -dc, and name the snapshot -", tool)
	}
	if err != nil {
		s.close()
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return s, nil
}

// keep returns a file that holds the plain snapshot once read has returned. It is a temporary one
// unless the source is such a file.
func (s *snapshotSource) keep() (f *os.File, err error) {
	if info, err := s.file.Stat(); err == nil && info.Mode().IsRegular() && !s.gzip {
		return s.file, nil
	}
	if s.spool, err = os.CreateTemp("", "pushd-snapshot-*"); err != nil {
		return nil, fmt.Errorf("%w; set TMPDIR to a directory with room for the snapshot", err)
	}
	s.plain = io.TeeReader(s.plain, s.spool)
	return s.spool, os.Remove(s.spool.Name()) // nothing is left behind, however the process ends
}

// read verifies the snapshot and passes its parts.
func (s *snapshotSource) read(c *cli.Context, part func(wire.SnapshotPart) error) error {
	if _, err := untilDone(c.Context, nil, func() (any, error) { return nil, wire.ReadSnapshot(s.plain, part) }); err != nil {
		return fmt.Errorf("%s: %w", s.path, err)
	}
	return nil
}

func (s *snapshotSource) close() { _, _ = s.file.Close(), s.spool.Close() } // a nil file returns an error
