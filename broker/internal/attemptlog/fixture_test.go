package attemptlog

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/protocol"
)

var ann, bob = Key{ID: "wh_ann", Created: 1}, Key{ID: "wh_bob", Created: 2}

// node is a log that can restart and crash, with a disk that can be full.
type node struct {
	*Log
	t      *testing.T
	path   string
	full   atomic.Bool
	places places
}

// inNode runs a test with a log in which a webhook keeps only its reserved places, so that few attempts fill it.
func inNode(t *testing.T, run func(t *testing.T, n *node)) {
	inNodeWith(t, places{reserved: reservedAttempts, shared: reservedAttempts, total: maxAttempts}, run)
}

func inNodeWith(t *testing.T, p places, run func(t *testing.T, n *node)) {
	synctest.Test(t, func(t *testing.T) {
		n := &node{t: t, places: p, path: filepath.Join(t.TempDir(), "attempts")}
		n.open(false)
		defer func() { n.Close() }()
		run(t, n)
	})
}

func (n *node) open(expected bool) {
	n.Log = Open(Options{Path: n.path, Expected: expected, places: n.places, Log: slog.New(slog.DiscardHandler), Spare: func() int64 {
		if n.full.Load() {
			return 0
		}
		return 1 << 40
	}})
	synctest.Wait()
}

func (n *node) restart() {
	n.Close()
	n.open(true)
}

// crash restarts the log with the file as it is now.
func (n *node) crash() {
	left := n.file()
	n.Close()
	n.reopenWith(left)
}

func (n *node) reopenWith(file []byte) {
	n.t.Helper()
	if err := os.WriteFile(n.path, file, 0o600); err != nil {
		n.t.Fatal(err)
	}
	n.open(true)
}

func (n *node) file() []byte {
	n.t.Helper()
	synctest.Wait()
	b, err := os.ReadFile(n.path)
	if err != nil {
		n.t.Fatal(err)
	}
	return b
}

func (n *node) diskBytes() (size int64) {
	synctest.Wait()
	for _, path := range []string{n.path, n.path + rewriteSuffix} {
		if info, err := os.Stat(path); err == nil {
			size += info.Size()
		}
	}
	return size
}

func (n *node) deliver(key Key, ids ...string) {
	for _, id := range ids {
		n.Add(key, &Attempt{URL: "https://a.example/", Topic: "orders", EventID: id, At: time.Now(), Status: 200}, protocol.WebhookStats{Attempts: 1})
	}
}

// want checks a webhook's event ids, oldest first, and whether any attempt is reported as dropped or lost.
func (n *node) want(key Key, lost bool, ids ...string) {
	n.t.Helper()
	page := n.Find(key, &protocol.WebhookAttemptQuery{Limit: 2 * reservedAttempts})
	var got []string
	for _, a := range slices.Backward(page.Attempts) {
		got = append(got, a.EventID)
	}
	if !slices.Equal(got, ids) || (page.Lost != 0) != lost {
		n.t.Errorf("%s: got %.200s and the loss %d, want %.200s and a loss: %v", key.ID, fmt.Sprint(got), page.Lost, fmt.Sprint(ids), lost)
	}
}

func (n *node) wantOnDisk(text string, want bool) {
	n.t.Helper()
	replacement, _ := os.ReadFile(n.path + rewriteSuffix)
	if got := bytes.Contains(append(n.file(), replacement...), []byte(text)); got != want {
		n.t.Errorf("%q is on the disk: got %v, want %v", text, got, want)
	}
}

func numbered(from, to int) (ids []string) {
	for i := from; i < to; i++ {
		ids = append(ids, fmt.Sprint("e", i))
	}
	return ids
}
