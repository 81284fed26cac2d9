//go:build ci

package receivers

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/cell"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/oracle"
	"github.com/pushd/pushd/protocol/client"
)

const (
	topicPrefix = "pusher.app."
	firstToken  = 2 // its offset
	perToken    = time.Millisecond
)

// feed is the topic of one condition, which all its cells read.
type feed struct {
	condition
	site     *site
	topic    string
	after    string             // the cursor before the first token
	nodes    []*harness.Process // the topic's leader is the first
	balancer string
	expiry   expiry
	ledger   *oracle.Ledger

	// Each cell counts in these until it is ready, until it has the first token, and until its condition has occurred.
	unready, waiting, acting sync.WaitGroup
	going, published         chan struct{}
}

// expiry is when the clients' short-lived tokens expire. It moves on until it is fixed, so that a late client gets one too.
type expiry struct {
	mu    sync.Mutex // guards what follows
	at    time.Time
	fixed bool
}

// next returns the expiry of a token that is issued now, or false once the short-lived tokens have run out.
func (e *expiry) next() (at time.Time, short bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.fixed && time.Until(e.at) < time.Second {
		e.at = time.Now().Add(4 * time.Second).Truncate(time.Second)
	}
	return e.at, time.Until(e.at) > 500*time.Millisecond
}

// fix returns the time at which the last short-lived token expires.
func (e *expiry) fix() time.Time {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.fixed = true
	return e.at
}

// run runs all cells of a condition at once, each as a subtest.
func run(t *testing.T, s *site, peers []*peer, c condition) {
	f := newFeed(t, s, c)
	var cells sync.WaitGroup
	defer cells.Wait()
	defer close(f.published)
	for _, p := range peers {
		for _, r := range p.receivers {
			startCells(t, &cells, f, p, r)
		}
	}
	f.unready.Wait()
	if c.backlog {
		defer close(f.going)
		f.publish(t, firstToken, f.last())
		if c.dropped > 0 {
			s.trim(f.topic, f.firstKept(), f.last())
		}
		return
	}
	close(f.going)
	f.publish(t, firstToken, firstToken)
	f.waiting.Wait()
	f.burst(t, s.random(t))
}

func newFeed(t *testing.T, s *site, c condition) *feed {
	f := &feed{condition: c, site: s, ledger: oracle.NewLedger(), going: make(chan struct{}), published: make(chan struct{})}
	f.topic = fmt.Sprint(topicPrefix, "feed", s.lastID.Add(1))
	start, err := s.client.PublishEvent(t.Context(), client.Event{Topic: f.topic, ID: "writer.1", Type: "start"}, client.PublishOptions{})
	if err != nil {
		t.Fatal(err)
	}
	f.after = start.Cursor
	first := s.random(t).IntN(len(s.nodes))
	if c.kills {
		first = slices.Index(s.nodes, harness.LeaderOf(t, s.nodes, f.topic))
	}
	f.nodes = slices.Concat(s.nodes[first:], s.nodes[:first])
	f.balancer = startBalancer(t, f.nodes)
	return f
}

func (f *feed) last() int   { return firstToken + f.tokens - 1 }
func (f *feed) middle() int { return firstToken + f.tokens/2 }

// firstKept is the first token that a receiver can get.
func (f *feed) firstKept() int { return firstToken + f.dropped }

func (f *feed) gap() cell.Gap { return cell.Gap{From: firstToken, To: uint64(f.firstKept() - 1)} }

// tail is the first of the tokens that are held back until the condition has occurred in every cell.
func (f *feed) tail() int { return firstToken + f.tokens*3/4 }

// faulty is the token that triggers a planted fault.
func (f *feed) faulty() int {
	if f.planted == stale {
		return f.last()
	}
	return f.middle()
}

// token returns the token at an offset. A client that splits its bytes badly garbles the accent.
func (f *feed) token(offset int) string {
	if offset == f.faulty() {
		return fmt.Sprint(offset, "é", f.planted, " ")
	}
	return fmt.Sprint(offset, "é ")
}

// burst publishes the tokens after the first. Some of them follow the condition, however late that occurs.
func (f *feed) burst(t *testing.T, random *rand.Rand) {
	if f.expires {
		// The middle token is due at the expiry, so the tail follows it.
		time.Sleep(time.Until(f.expiry.fix().Add(-time.Duration(f.tokens/2) * perToken)))
	}
	next := firstToken + 1
	switch {
	case f.kills:
		next = f.middle() - f.tokens/4 + random.IntN(f.tokens/2)
		f.pace(t, random, firstToken+1, next-1)
		f.nodes[0].Kill()
	case f.awaited():
		next = f.tail()
		f.pace(t, random, firstToken+1, next-1)
		f.acting.Wait()
	}
	f.pace(t, random, next, f.last())
	if !f.ends {
		return
	}
	_, err := f.site.client.EndEvent(t.Context(), client.Event{Topic: f.topic, ContentType: "text/plain", Data: []byte("complete")}, client.PublishOptions{})
	if err != nil {
		t.Fatal(err)
	}
}

// pace publishes a range of tokens at the rate of a burst, in batches of random size.
func (f *feed) pace(t *testing.T, random *rand.Rand, first, last int) {
	began := time.Now()
	for from := first; from <= last; {
		due := first + int(time.Since(began)/perToken) // a publisher that is late catches up
		to := min(max(from+random.IntN(150), min(due, from+f.tokens/5)), last)
		time.Sleep(time.Until(began.Add(time.Duration(to-first) * perToken)))
		f.publish(t, from, to)
		from = to + 1
	}
}

func (f *feed) publish(t *testing.T, from, to int) {
	var events []client.Event
	for offset := from; offset <= to; offset++ {
		data := []byte(strconv.Quote(f.token(offset)))
		events = append(events, client.Event{Topic: f.topic, ID: fmt.Sprint("writer.", offset), Type: "token", ContentType: "application/json", Data: data})
	}
	results, err := f.site.client.PublishBatch(t.Context(), events)
	if err != nil {
		t.Fatal(err)
	}
	for i, result := range results {
		err := f.ledger.Acknowledged(oracle.Event{Topic: f.topic, ID: f.token(from + i), Offset: result.Offset})
		if err != nil {
			t.Error(err)
		}
	}
}
