package attemptlog

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestABusyWebhookUsesTheFreePlacesUntilOthersNeedThem(t *testing.T) {
	l := Open(Options{})
	add := func(key Key, n int) {
		for range n {
			l.Add(key, &Attempt{}, protocol.WebhookStats{})
		}
	}
	wantKept := func(key Key, least, most int) {
		t.Helper()
		if got := l.table.histories[key].count; got < least || got > most {
			t.Errorf("%v: got %d attempts, want %d to %d", key, got, least, most)
		}
	}
	add(ann, sharedAttempts+1)
	wantKept(ann, sharedAttempts, sharedAttempts)
	add(bob, 30_000)
	wantKept(ann, 60_000, 70_000)
	wantKept(bob, 30_000, 30_000)
	var others []Key
	for i := range 120 {
		others = append(others, Key{Created: int64(i)})
		add(others[i], reservedAttempts)
	}
	for _, key := range append(others, ann, bob) {
		wantKept(key, reservedAttempts, reservedAttempts)
	}
	l.Erase(others)
	add(ann, 5000)
	wantKept(ann, 6000, 6000)
}

func TestAHistoryLargerThanARecordSurvivesARestart(t *testing.T) {
	inNodeWith(t, defaultPlaces, func(t *testing.T, n *node) {
		ids := numbered(0, 2*reservedAttempts)
		text := strings.Repeat("x", maxText)
		for _, id := range ids {
			n.Add(ann, &Attempt{EventID: id, Topic: text, Error: text, Response: text}, protocol.WebhookStats{Attempts: 1})
		}
		n.restart()
		if size := len(n.file()); size <= maxPayload {
			t.Fatalf("got a file of %d bytes, want more than one record takes", size)
		}
		n.want(ann, false, ids...)
	})
}

// olderBatch returns a record as releases without drop times write it. Its attempts begin at whole seconds.
func olderBatch(total uint64, from, to int64) []byte {
	r := record{kind: kindAttempts, key: ann, totals: protocol.WebhookStats{Attempts: total}, url: "https://a.example/"}
	for second := from; second < to; second++ {
		r.attempts = appendAttempt(r.attempts, &Attempt{At: time.Unix(second, 0), Took: 5 * time.Millisecond})
	}
	return appendRecord(nil, &r)
}

func TestDropsAreEstimatedInAFileWithoutDropTimes(t *testing.T) {
	endOf := func(second int64) int64 { return time.Unix(second, 6e6).UnixNano() }
	for name, c := range map[string]struct {
		batches [][]byte
		want    int64
	}{
		"nothing dropped":      {[][]byte{olderBatch(900, 1, 901), olderBatch(1800, 901, 1801)}, 0},
		"two URLs in a batch":  {[][]byte{olderBatch(20, 1, 11), olderBatch(20, 11, 21)}, 0},
		"dropped at the start": {[][]byte{olderBatch(900, 101, 901), olderBatch(910, 901, 911)}, endOf(101)},
		"dropped in between":   {[][]byte{olderBatch(10, 1, 11), olderBatch(2010, 1011, 2011)}, endOf(1011)},
		"hidden by resends":    {[][]byte{olderBatch(995, 6, 1006)}, endOf(6)},
	} {
		inNodeWith(t, defaultPlaces, func(t *testing.T, n *node) {
			n.Close()
			body := bytes.Join(c.batches, nil)
			n.reopenWith(appendRecord(append(appendHeader(nil, 1), body...), &record{kind: kindClosed}))
			for range 2 {
				if got := n.Find(ann, &protocol.WebhookAttemptQuery{Limit: 1}).Lost; got != c.want {
					t.Errorf("%s: got the loss %d, want %d", name, got, c.want)
				}
				n.deliver(ann, "later")
				n.restart()
			}
		})
	}
}

// BenchmarkSearch searches the longest history. Only the case "locked" holds the mutex that deliveries need.
func BenchmarkSearch(b *testing.B) {
	l := Open(Options{})
	for i := range sharedAttempts {
		a := Attempt{URL: "https://a.example/hook", Topic: "customers.1234.orders", EventID: fmt.Sprintf("%036d", i), At: time.Now(), Status: 200}
		l.Add(ann, &a, protocol.WebhookStats{})
	}
	for name, q := range map[string]protocol.WebhookAttemptQuery{
		"newest": {Limit: 100}, "event": {Limit: 100, EventID: fmt.Sprintf("%036d", 7)}, "pattern": {Limit: 100, Topic: "customers.*.refunds"},
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				l.Find(ann, &q)
			}
		})
	}
	b.Run("locked", func(b *testing.B) {
		for b.Loop() {
			l.view(ann)
		}
	})
}
