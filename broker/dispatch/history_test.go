package dispatch

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
)

// withHistory runs a test with one node that keeps its attempts in a file.
func withHistory(t *testing.T, run func(t *testing.T, c *cluster, o Options)) {
	o := Options{NoVerify: true, HistoryFile: filepath.Join(t.TempDir(), "attempts")}
	testCluster(t, 1, o, func(t *testing.T, c *cluster) {
		o.Restarted = true
		run(t, c, o)
	})
}

// stopNode stops the only node, so that another can take its place.
func (c *cluster) stopNode() {
	n := c.nodes[len(c.nodes)-1]
	n.leads.Store(false)
	n.cut.Store(true)
	n.d.Close()
}

func (c *cluster) wantHistory(id string, limit int, incomplete bool, offsets ...uint64) {
	c.t.Helper()
	page, err := c.Attempts(context.Background(), id, protocol.WebhookAttemptQuery{Limit: limit})
	var got []uint64
	for _, a := range page.Attempts {
		got = append(got, a.Offset)
	}
	if err != nil || page.Incomplete != incomplete || !slices.Equal(got, offsets) {
		c.t.Errorf("limit %d: got %v, incomplete %v, %v, want %v, incomplete %v", limit, got, page.Incomplete, err, offsets, incomplete)
	}
}

func (c *cluster) publishSlowly(topic string, n int) {
	for range n {
		c.publish(topic, "x")
		time.Sleep(2 * time.Second)
	}
}

func historyFile(t *testing.T, o Options) []byte {
	t.Helper()
	b, err := os.ReadFile(o.HistoryFile)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestAttemptsAndTotalsSurviveARestart(t *testing.T) {
	withHistory(t, func(t *testing.T, c *cluster, o Options) {
		w := c.create(protocol.WebhookSpec{Topics: []string{"a"}, MaxAttempts: 1})
		c.publishSlowly("a", 2)
		c.network.serve("a.example", always(400))
		c.publishSlowly("a", 1)
		c.stopNode()
		c.start(o)
		time.Sleep(time.Second)
		c.wantHistory(w.ID, 9, false, 3, 2, 1)
		if got, want := c.get(w.ID).Stats, (protocol.WebhookStats{Attempts: 3, Delivered: 2, Failed: 1, Dead: 1}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func TestAttemptsAndTotalsSayThatANodeDoesNotRespond(t *testing.T) {
	withHistory(t, func(t *testing.T, c *cluster, _ Options) {
		w := c.create(protocol.WebhookSpec{Topics: []string{"a"}})
		c.publishSlowly("a", 1)
		for _, silent := range []bool{true, false} {
			c.nodes[0].missesOne.Store(silent)
			if c.wantHistory(w.ID, 9, silent, 1); c.get(w.ID).Incomplete != silent {
				t.Errorf("got %+v, want incomplete=%t", c.get(w.ID), silent)
			}
		}
	})
}

func TestOnlyAPageThatReachesBackToACrashIsIncomplete(t *testing.T) {
	withHistory(t, func(t *testing.T, c *cluster, o Options) {
		w := c.create(protocol.WebhookSpec{Topics: []string{"a"}})
		c.publishSlowly("a", 1)
		left := historyFile(t, o)
		c.stopNode()
		if err := os.WriteFile(o.HistoryFile, left, 0o600); err != nil {
			t.Fatal(err)
		}
		c.start(o)
		time.Sleep(2 * time.Second)
		later := c.create(protocol.WebhookSpec{Topics: []string{"a"}})
		c.publishSlowly("a", 2)
		c.wantHistory(w.ID, 2, false, 3, 2)
		c.wantHistory(w.ID, 3, true, 3, 2, 1)
		c.wantHistory(w.ID, 9, true, 3, 2, 1)
		c.wantHistory(later.ID, 9, false, 3, 2)
	})
}

func TestOnlyAConfirmedCatalogErasesAttempts(t *testing.T) {
	withHistory(t, func(t *testing.T, c *cluster, o Options) {
		empty := c.catalog.Current()
		kept, first, second := c.create(protocol.WebhookSpec{}), c.create(protocol.WebhookSpec{}), c.create(protocol.WebhookSpec{})
		wantOnDisk := func(want ...bool) {
			t.Helper()
			time.Sleep(time.Minute)
			for i, w := range []protocol.Webhook{kept, first, second} {
				if got := bytes.Contains(historyFile(t, o), []byte(w.ID)); got != want[i] {
					t.Errorf("webhook %d is in the file: got %v, want %v", i, got, want)
				}
			}
		}
		c.publishSlowly("a", 1)
		if err := c.Delete(t.Context(), first.ID); err != nil {
			t.Fatal(err)
		}
		wantOnDisk(true, false, true)
		c.stopNode()
		if err := c.catalog.Apply(catalog.DeleteWebhook{ID: second.ID}); err != nil {
			t.Fatal(err)
		}
		var reached atomic.Bool
		o.CatchUp = func(context.Context) error {
			if !reached.Load() {
				return errors.New("no quorum")
			}
			c.members()[1].old.Store(nil)
			return nil
		}
		c.startWith(o, empty).leads.Store(false)
		wantOnDisk(true, false, true)
		if page := c.engine.Attempts(t.Context(), kept.ID, protocol.WebhookAttemptQuery{Limit: 9}); !page.Incomplete {
			t.Errorf("got %+v from a node that lacks the webhook, want an incomplete page", page)
		}
		reached.Store(true)
		wantOnDisk(true, false, false)
		c.wantHistory(kept.ID, 9, false, 1)
	})
}
