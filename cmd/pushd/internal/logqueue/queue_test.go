package logqueue

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

const lineBytes = 1 << 10

// reader takes each line after a delay, unless it is gone.
type reader struct {
	mu    sync.Mutex // guards what follows
	delay time.Duration
	gone  bool
	text  bytes.Buffer
}

func (r *reader) Write(line []byte) (int, error) {
	r.mu.Lock()
	delay := r.delay
	r.mu.Unlock()
	time.Sleep(delay)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.gone {
		return 0, syscall.EPIPE
	}
	return r.text.Write(line)
}

// become changes the reader once the queue has done what it can.
func (r *reader) become(delay time.Duration, gone bool) {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.delay, r.gone = delay, gone
}

func (r *reader) want(t *testing.T, want string) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	if got := r.text.String(); got != want {
		t.Errorf("got %d bytes: %.200q, want %d: %.200q", len(got), strings.ReplaceAll(got, "  ", ""), len(want), strings.ReplaceAll(want, "  ", ""))
	}
}

// attributes writes only the attributes that a caller has added.
func attributes(w io.Writer, level slog.Leveler) slog.Handler {
	return slog.NewTextHandler(w, &slog.HandlerOptions{Level: level, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey || a.Key == slog.LevelKey || a.Key == slog.MessageKey {
			return slog.Attr{}
		}
		return a
	}})
}

// writeLines writes the lines with the numbers from first to before end.
func writeLines(w io.Writer, first, end int) {
	for i := first; i < end; i++ {
		_, _ = fmt.Fprintf(w, "%*d\n", lineBytes-1, i)
	}
}

func lines(first, end int) string {
	var text strings.Builder
	writeLines(&text, first, end)
	return text.String()
}

func TestAStallDropsOnlyTheOldestLinesThatDoNotFit(t *testing.T) {
	const room = maxQueuedBytes / lineBytes
	for excess, warning := range map[int]string{0: "", 1: "lines=1\n", 3 * room: fmt.Sprintf("lines=%d\n", 3*room)} {
		synctest.Test(t, func(t *testing.T) {
			r, began := &reader{delay: time.Hour}, time.Now()
			q := New(r, attributes)
			writeLines(q, 0, 1)
			r.become(0, false) // the first line is stuck
			writeLines(q, 1, 1+room+excess)
			if waited, dropped := time.Since(began), Dropped(q.Logger(slog.LevelError)); waited != 0 || dropped != uint64(excess) {
				t.Errorf("waited %v and dropped %d lines, want 0s and %d", waited, dropped, excess)
			}
			time.Sleep(time.Hour)
			q.Close()
			r.want(t, lines(0, 1)+warning+lines(1+excess, 1+room+excess))
		})
	}
}

func TestLinesThatCannotBeWrittenAreReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &reader{gone: true}
		q := New(r, attributes)
		for i := range 5 {
			writeLines(q, i, i+1)
			r.become(0, i < 2)
		}
		q.Close()
		r.want(t, "lines=3\n"+lines(3, 5))
	})
}

func TestALineLargerThanTheQueueIsWritten(t *testing.T) {
	r, line := new(reader), strings.Repeat("x", maxQueuedBytes)+"\n"
	synctest.Test(t, func(t *testing.T) {
		q := New(r, attributes)
		_, _ = io.WriteString(q, line)
		q.Close()
		r.want(t, line)
	})
}

func TestCloseWaitsOnlyForAReaderThatKeepsReading(t *testing.T) {
	for name, c := range map[string]struct {
		delay, waits time.Duration
		written      int
	}{
		"fast":     {0, 0, 10},
		"slow":     {300 * time.Millisecond, 3 * time.Second, 10},
		"crawling": {900 * time.Millisecond, closeLimit, 5},
		"stalled":  {time.Hour, closePatience, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, began := &reader{delay: c.delay}, time.Now()
			q := New(r, attributes)
			writeLines(q, 0, 10)
			q.Close()
			if waited := time.Since(began); waited != c.waits {
				t.Errorf("%s: waited %v, want %v", name, waited, c.waits)
			}
			r.want(t, lines(0, c.written))
			<-q.done
		})
	}
}
