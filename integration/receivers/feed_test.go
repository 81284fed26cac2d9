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
	expiry   time.Time // of the clients' first tokens, if they expire
	ledger   *oracle.Ledger

	// Each cell counts in these until it is ready, and until it has the first token.
	unready, waiting sync.WaitGroup
	going, published chan struct{}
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
	if c.expires {
		f.expiry = time.Now().Add(4 * time.Second).Truncate(time.Second)
	}
	return f
}

func (f *feed) last() int   { return firstToken + f.tokens - 1 }
func (f *feed) middle() int { return firstToken + f.tokens/2 }

// token returns the token at an offset. A client that splits its bytes badly garbles the accent.
func (f *feed) token(offset int) string {
	if offset == f.middle() {
		return fmt.Sprint(offset, "é", f.planted, " ")
	}
	return fmt.Sprint(offset, "é ")
}

// burst publishes the tokens after the first, in batches of random size.
func (f *feed) burst(t *testing.T, random *rand.Rand) {
	if f.expires {
		time.Sleep(time.Until(f.expiry) - time.Duration(f.tokens/2)*perToken)
	}
	crash := f.middle() - f.tokens/4 + random.IntN(f.tokens/2)
	began := time.Now()
	for from := firstToken + 1; from <= f.last(); {
		due := firstToken + int(time.Since(began)/perToken) // a publisher that is late catches up
		to := min(max(from+random.IntN(150), min(due, from+f.tokens/5)), f.last())
		time.Sleep(time.Until(began.Add(time.Duration(to-firstToken) * perToken)))
		f.publish(t, from, to)
		if f.kills && from <= crash && crash <= to {
			f.nodes[0].Kill()
		}
		from = to + 1
	}
	if !f.ends {
		return
	}
	_, err := f.site.client.EndEvent(t.Context(), client.Event{Topic: f.topic, ContentType: "text/plain", Data: []byte("complete")}, client.PublishOptions{})
	if err != nil {
		t.Fatal(err)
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
