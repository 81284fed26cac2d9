package attemptlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/pushd/pushd/protocol/durable"
)

// contents is what a start finds.
type contents struct {
	table   *table
	batches batches
	lost    int64 // the loss that an earlier start recorded
	whole   bool  // nothing is missing since then
	damaged bool  // some bytes were unreadable
	file    *file // open for appending; nil: it has to be rewritten
}

func newContents(p places) *contents { return &contents{table: newTable(p), batches: batches{}} }

// load reads the file. After an error, which may be temporary, no attempt has left the file. With
// errUnreadable, it also returns what it could read.
func load(path string, expected bool, p places) (*contents, error) {
	c := newContents(p)
	_ = os.Remove(path + rewriteSuffix) // if it stays, the next rewrite replaces it
	f, err := os.OpenFile(path, os.O_RDWR|os.O_APPEND, 0)
	if errors.Is(err, fs.ErrNotExist) {
		c.whole = !expected
		return c, nil
	} else if err != nil {
		return nil, err
	}
	in := &watchedReader{ReaderAt: f}
	if err = c.read(f, in); err != nil {
		_ = f.Close()
		if !errors.Is(err, errDamaged) {
			return nil, err
		}
		c.damaged = true // without a version, no record can be trusted
	}
	return c, in.err
}

var errUnreadable = errors.New("the file cannot be read")

// watchedReader remembers an I/O error, which the decoder cannot tell from damage.
type watchedReader struct {
	io.ReaderAt
	err error
}

func (r *watchedReader) ReadAt(p []byte, at int64) (int, error) {
	n, err := r.ReaderAt.ReadAt(p, at)
	if err != nil && err != io.EOF {
		r.err = fmt.Errorf("%w: %w", errUnreadable, err)
	}
	return n, err
}

func (c *contents) read(f *os.File, in io.ReaderAt) error {
	header := make([]byte, headerSize)
	n, _ := in.ReadAt(header, 0)
	if err := checkHeader(header[:n]); err != nil {
		return err
	}
	size, closed, err := reopen(f)
	if err != nil {
		return err
	}
	body := size - int64(headerSize)
	intact := readRecords(io.NewSectionReader(in, int64(headerSize), body), body, c.apply)
	c.batches.finish()
	c.table.takeChanges()
	c.whole, c.damaged, c.file = closed && intact, !intact, &file{f: f, size: size}
	return nil
}

// reopen removes the record that ends a closed file, so that the next start notices a crash from here on. It comes before
// the slower reading, and needs no free space.
func reopen(f *os.File) (size int64, closed bool, err error) {
	info, err := f.Stat()
	if err != nil {
		return 0, false, err
	}
	want := appendRecord(nil, &record{kind: kindClosed})
	end, size := make([]byte, len(want)), info.Size()-int64(len(want))
	if _, err := f.ReadAt(end, size); err != nil || size < int64(headerSize) || !bytes.Equal(end, want) {
		return info.Size(), false, nil
	}
	return size, true, errors.Join(f.Truncate(size), durable.Sync(f))
}

func (c *contents) apply(r *record) {
	switch r.kind {
	case kindLoss:
		c.lost = r.lost
	case kindAttempts:
		h := c.table.change(r.key)
		c.batches.note(h, r)
		h.totals = r.totals
		c.table.add(h, r.url, r.attempts)
	}
}
