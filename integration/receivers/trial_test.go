//go:build ci

package receivers

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/cell"
	"github.com/pushd/pushd/protocol"
)

const (
	marksOfCell = 6
	leeway      = 5 * time.Second // for which nodes accept an expired token

	staleWait = 2 * time.Second // for a token that a planted bug never shows
	lastShown = "it shows the last token"
)

// trial is a cell under way.
type trial struct {
	receiver
	id      int
	feed    *feed
	peer    *peer
	warned  bool // its first token is still valid, so that a node warns of the expiry
	changed chan struct{}

	mu                 sync.Mutex // guards what follows
	judge              judge
	ready, acted, done bool
	shortLived         bool // it has had such a token
	shown              string
	err                error // the first
}

// startCells starts a subtest for each transport of a receiver.
func startCells(t *testing.T, cells *sync.WaitGroup, f *feed, p *peer, r receiver) {
	transports := r.transports
	if transports == nil {
		transports = []string{""}
	}
	for _, transport := range transports {
		if !f.appliesTo(r, transport) {
			continue
		}
		f.unready.Add(1)
		f.waiting.Add(1)
		f.acting.Add(1)
		ready, receiving, acted := sync.OnceFunc(f.unready.Done), sync.OnceFunc(f.waiting.Done), sync.OnceFunc(f.acting.Done)
		cells.Go(func() {
			defer acted()
			defer receiving()
			defer ready()
			t.Run(path.Join(p.name, r.name, transport), func(t *testing.T) {
				c := startTrial(t, f, p, r, transport)
				c.await("it is ready", func() bool { return c.ready })
				ready()
				c.receive(t, receiving, acted)
				c.finish(t)
			})
		})
	}
}

func startTrial(t *testing.T, f *feed, p *peer, r receiver, transport string) *trial {
	s := f.site
	random := s.random(t)
	c := &trial{receiver: r, id: int(s.lastID.Add(1)), feed: f, peer: p, changed: make(chan struct{}, 1), judge: newOrderJudge(f)}
	c.warned = (transport == "ws" || transport == "sse") && random.IntN(2) == 0
	order := &cell.Cell{
		Receiver: r.name, Transport: transport, URLs: urlsOf(f.nodes), Balancer: f.balancer, TokenURL: s.tokenURL(c.id),
		Topic: f.topic, After: f.after, Last: f.token(f.last()), Backlog: f.backlog, Gap: f.dropped > 0,
		Action: f.action, Marks: drawMarks(f, random),
	}
	if r.worker {
		c.judge, order.Consumer = newWorkJudge(f), c.consumer()
	}
	s.cells.Store(c.id, c)
	p.send(cell.Order{ID: c.id, Start: order})
	return c
}

// drawMarks draws times of up to 50 ms, of which many are shorter than a round trip. The first mark precedes the tail.
func drawMarks(f *feed, random *rand.Rand) map[string]float64 {
	marks := map[string]float64{}
	for end := f.tail(); f.action != "" && len(marks) < marksOfCell; end = f.last() + 1 {
		marks[f.token(firstToken+1+random.IntN(end-firstToken-1))] = 50 * math.Pow(random.Float64(), 3)
	}
	return marks
}

func (c *trial) consumer() string { return fmt.Sprint("cell", c.id) }

func (c *trial) createConsumer(t *testing.T) {
	spec := protocol.ConsumerSpec{Topics: []string{c.feed.topic}, After: c.feed.after, Lease: "4s", MaxAttempts: maxAttempts}
	_, err := c.feed.site.client.Admin().PutConsumer(t.Context(), c.consumer(), spec)
	if err != nil {
		t.Fatal(err)
	}
}

// token is the backend's response to the client. Like a cache, it repeats a token until shortly before its expiry.
func (c *trial) token() string {
	switch {
	case c.feed.expires:
		return tokenUntil(c.nextExpiry())
	case c.public && c.feed.action != cell.Publish:
		return ""
	}
	return tokenUntil(time.Now().Add(time.Hour))
}

// nextExpiry is that of the client's next token. The condition has occurred when a lasting one replaces a short-lived one.
func (c *trial) nextExpiry() time.Time {
	at, short := c.feed.expiry.next()
	c.mu.Lock()
	replaced := c.shortLived && !short
	c.shortLived = c.shortLived || short
	c.mu.Unlock()
	c.take(cell.Report{Acted: replaced})
	switch {
	case !short:
		return time.Now().Add(time.Hour)
	case c.warned:
		return at
	}
	return at.Add(-leeway)
}

// take records a report.
func (c *trial) take(r cell.Report) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ready, c.acted, c.done = c.ready || r.Ready, c.acted || r.Acted, c.done || r.Done
	c.shown = cmp.Or(r.Shown, c.shown)
	if r.Gap != nil && c.err == nil {
		c.err = c.judge.missed(*r.Gap)
	}
	for token := range strings.SplitAfterSeq(r.Got, " ") {
		if token != "" && c.err == nil {
			c.err = c.judge.got(token, r.Attempt)
		}
	}
	if r.Error != "" && c.err == nil {
		c.err = errors.New(r.Error)
	}
	select {
	case c.changed <- struct{}{}:
	default:
	}
}

// await waits for a condition, which it checks under the lock, or until the trial has failed.
func (c *trial) await(what string, reached func() bool) {
	futile := c.feed.planted == stale && what == lastShown
	for {
		patience := c.feed.site.patience()
		if futile {
			patience = staleWait
		}
		c.mu.Lock()
		over := c.err != nil || reached()
		c.mu.Unlock()
		if over {
			return
		}
		reports := c.peer.reports.Load()
		select {
		case <-c.changed:
		case <-c.peer.gone:
			c.take(cell.Report{Error: "the program has exited"})
		case <-time.After(patience):
			if futile || c.peer.reports.Load() == reports { // otherwise the program is busy with other cells
				c.take(cell.Report{Error: "timed out waiting until " + what})
			}
		}
	}
}

// receive lets the application read until it has everything.
func (c *trial) receive(t *testing.T, receiving, acted func()) {
	f := c.feed
	select {
	case <-f.going:
	case <-f.published:
	}
	if c.worker {
		c.createConsumer(t)
	}
	c.peer.send(cell.Order{ID: c.id, Go: true})
	c.await("it has the first token", func() bool { return c.judge.count() > 0 })
	receiving()
	if f.awaited() {
		c.await("the condition has occurred", func() bool { return c.acted })
	}
	acted()
	<-f.published
	if c.worker {
		c.awaitConsumer()
	} else {
		c.await("it has the last token", func() bool { return c.judge.count() == f.kept() })
	}
	if c.renders {
		c.await(lastShown, func() bool { return c.shown != "" })
	}
}

// awaitConsumer waits until the nodes owe the worker nothing.
func (c *trial) awaitConsumer() {
	c.await("the worker has nearly all tokens", func() bool { return c.judge.count() >= c.feed.kept()-1 })
	node := c.feed.nodes[1] // never killed
	var consumer protocol.Consumer
	var err error
	for deadline := time.Now().Add(c.feed.site.patience()); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		err = node.GetJSON("/v1/consumers/"+c.consumer(), &consumer)
		if err == nil && consumer.Lag.Events == 0 {
			return
		}
	}
	c.take(cell.Report{Error: fmt.Sprintf("got the consumer %+v (%v), want no lag", consumer, err)})
}

// finish stops the application, and gives the verdict.
func (c *trial) finish(t *testing.T) {
	c.peer.send(cell.Order{ID: c.id, Stop: true})
	c.await("it has stopped", func() bool { return c.done })
	c.mu.Lock()
	defer c.mu.Unlock()
	f, err := c.feed, c.err
	if err == nil {
		err = c.judge.finish()
	}
	if err == nil && c.renders {
		err = judgeText(f, c.shown)
	}
	switch count := c.judge.count(); {
	case f.planted == "" && err != nil:
		f.site.failed.Store(true)
		t.Errorf("after %d of %d tokens: %v", count, f.tokens, err)
	case f.planted == silent:
		if !errors.Is(err, errSilentGap) {
			t.Errorf("the client drops gaps: got %v, want %v", err, errSilentGap)
		}
	case hookFaults[f.planted] != "":
		if want := hookFaults[f.planted]; err == nil || count != f.tokens || !strings.Contains(err.Error(), want) {
			t.Errorf("a token was %s: got %v after %d tokens, want an error with %q after %d", f.planted, err, count, want, f.tokens)
		}
	case f.planted != "" && (err == nil || count != c.judge.countAt(f.planted)):
		t.Errorf("a token was %s: got %v after %d tokens, want an error after %d", f.planted, err, count, c.judge.countAt(f.planted))
	}
}
