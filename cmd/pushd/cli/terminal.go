package cli

import (
	"io"
	"os"
	"sync"
	"unicode/utf8"

	"github.com/pushd/pushd/protocol/input"
)

// terminal escapes control characters in everything written to it, so that payloads,
// names and server errors cannot control the operator's terminal.
type terminal struct {
	file *os.File

	mu      sync.Mutex // guards partial
	partial []byte     // the start of a character or CRLF that the next write completes
}

// guardTerminal wraps w if it is a terminal; pipes and files get bytes unchanged. Call
// flush after the last write.
func guardTerminal(w io.Writer) (guarded io.Writer, flush func() error) {
	f, ok := w.(*os.File)
	if !ok {
		return w, func() error { return nil }
	}
	null, _ := os.Stat(os.DevNull)
	if info, err := f.Stat(); err != nil || info.Mode()&os.ModeCharDevice == 0 || os.SameFile(info, null) {
		return w, func() error { return nil }
	}
	t := &terminal{file: f}
	return t, t.flush
}

func (t *terminal) Write(p []byte) (int, error) {
	if _, err := t.file.WriteString(t.escape(p, false)); err != nil {
		return 0, err
	}
	return len(p), nil
}

// flush writes what Write has held back. Even an empty write would wait for a stopped terminal, and fail on a full device.
func (t *terminal) flush() error {
	rest := t.escape(nil, true)
	if rest == "" {
		return nil
	}
	_, err := t.file.WriteString(rest)
	return err
}

func (t *terminal) escape(p []byte, last bool) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	text := append(t.partial, p...)
	end := len(text)
	for i := max(0, end-utf8.UTFMax+1); i < end && !last; i++ {
		if !utf8.FullRune(text[i:]) || string(text[i:]) == "\r" {
			end = i
		}
	}
	t.partial = text[end:]
	return input.Escape(string(text[:end]))
}
