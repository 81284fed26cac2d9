//go:build ci

// Package receivers follows the guarantees for reading through the clients, up to the application's code. It runs a
// table of receivers under a table of conditions. Package cell has the protocol of the applications.
package receivers

import (
	"strings"
	"sync"
	"testing"

	"github.com/pushd/pushd/integration/internal/cell"
	"github.com/pushd/pushd/integration/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// program is an application in one runtime, with the receivers that it implements.
type program struct {
	name      string
	start     func(t *testing.T, s *site, p *peer, plants []plant) // connects it to p, with the plants in its client
	plants    []plant                                              // make every receiver lose and repeat a token, and drop gaps
	receivers []receiver
}

// receiver is a way for an application to get events. Each performs the actions from [cell.Slow] to [cell.Cancel].
type receiver struct {
	name       string
	transports []string // none if it has no choice
	worker     bool     // it reads a consumer, so delivery is at least once and in any order
	times      bool     // it has reads that can time out
	renders    bool     // it is a component, which can be hidden and must show the last token
	ownText    bool     // its component keeps the text itself, instead of rendering what a hook returns
	public     bool     // it reads without a token if it can, which saves a page the preflight of each poll
	tokenless  bool
	whole      bool // it has no handler, but the text of a stream, which fails at a gap; the table of answers has that condition
	smallPages bool // its polls bring 100 events, and run the same code as those of the receiver callback
}

var everyTransport = []string{"ws", "sse", "longpoll", "poll"}

var programs = []program{
	{"node", startNode, javaScriptPlants, []receiver{
		{name: "callback", transports: everyTransport},
		{name: "shared", transports: everyTransport}, // a callback whose connection carries other subscriptions
		{name: "iterator", transports: everyTransport, times: true, smallPages: true},
		{name: "stream", transports: everyTransport, times: true, smallPages: true},
		{name: "LiveState", transports: everyTransport, smallPages: true},
		{name: "LiveStream", transports: everyTransport, whole: true, smallPages: true},
		{name: "resumable", transports: everyTransport, times: true, whole: true, smallPages: true},
		{name: "consume", worker: true},
	}},
	{"chromium", startPage, pagePlants, []receiver{
		{name: "useEvents", transports: everyTransport, renders: true, public: true, smallPages: true},
		{name: "useLiveState", transports: everyTransport, renders: true, public: true, smallPages: true},
		{name: "usePresence", transports: everyTransport, renders: true, ownText: true, smallPages: true}, // with useConnectionState
		{name: "useStream", transports: everyTransport, renders: true, whole: true, public: true, smallPages: true},
		{name: "pusher", tokenless: true},
	}},
	{"go", startGo, goPlants, []receiver{
		{name: "Next", transports: everyTransport, times: true},
		{name: "All", transports: everyTransport, times: true},
		{name: "Consume", worker: true},
		{name: "Pull", worker: true, times: true},
	}},
	{"python", startPython("blocking.py"), pythonPlants, []receiver{
		{name: "subscribe"},
		{name: "consume", worker: true},
	}},
	{"asyncio", startPython("asynchronous.py"), asyncioPlants, []receiver{
		{name: "subscribe", times: true},
		{name: "read_stream", times: true, whole: true},
		{name: "consume", worker: true},
	}},
}

// condition is what happens while tokens are published, 1,000 a second unless they are a backlog.
type condition struct {
	name    string
	tokens  int
	backlog bool        // the receivers start when all tokens are stored
	short   bool        // it stands in for the long backlog where that takes hundreds of requests
	dropped int         // so many tokens of the backlog are gone when the receivers start
	ends    bool        // the topic ends directly after its last token
	action  cell.Action // of the application, at a few random tokens
	expires bool        // the clients' tokens expire in the middle
	kills   bool        // in the middle, the node dies that the clients use and that leads the topic
	planted string      // the fault that one token triggers in a client with plants
}

// These run two at a time.
var conditions = []condition{
	{name: "short backlog", tokens: 500, backlog: true, short: true},
	{name: "gap", tokens: 100, backlog: true, dropped: 40},
	{name: "read is canceled", tokens: 300, action: cell.Cancel},
	{name: "read times out", tokens: 300, action: cell.Timeout},
	{name: "handler unsubscribes", tokens: 200, action: cell.Unsubscribe, ends: true},
	{name: "handler throws", tokens: 200, action: cell.Throw},
	{name: "handler is slow", tokens: 200, action: cell.Slow, ends: true},
	{name: "handler publishes", tokens: 200, action: cell.Publish},
	{name: "component is hidden", tokens: 300, action: cell.Hide},
}

// These run alone, so that the receivers keep up with the publisher. The cluster lacks a node after the last.
var soleConditions = []condition{
	{name: "backlog", tokens: 10_000, backlog: true},
	{name: "tokens", tokens: 1000, ends: true},
	{name: "token expires", tokens: 800, expires: true},
	{name: "node is killed", tokens: 600, kills: true},
}

// awaited reports whether the condition occurs in each cell at its own time, which the feed must wait for.
func (c condition) awaited() bool { return c.action != "" || c.expires }

// kept is the number of tokens that a receiver can get.
func (c condition) kept() int { return c.tokens - c.dropped }

func (c condition) appliesTo(r receiver, transport string) bool {
	if c.dropped > 0 {
		return !r.whole
	}
	if c.backlog && !harness.LongChaos() {
		return c.short == (r.worker || r.smallPages && strings.HasSuffix(transport, "poll"))
	}
	if hookFaults[c.planted] != "" {
		return r.renders && !r.whole && (c.planted == stale || !r.ownText)
	}
	switch c.action {
	case cell.Timeout:
		return r.times
	case cell.Hide:
		return r.renders
	}
	return !c.expires || !r.tokenless
}

// TestEveryEventReachesTheApplication has a subtest per cell, such as backlog/chromium/useEvents/ws.
func TestEveryEventReachesTheApplication(t *testing.T) {
	s := newSite(t)
	t.Run("planted", func(t *testing.T) {
		peers := startPrograms(t, s, true)
		for _, fault := range []string{lost, repeated, omitted, doubled, stale} {
			t.Run(fault, func(t *testing.T) { run(t, s, peers, condition{name: fault, tokens: 20, planted: fault}) })
		}
		t.Run(silent, func(t *testing.T) {
			run(t, s, peers, condition{tokens: 20, backlog: true, dropped: 5, planted: silent})
		})
	})
	peers := startPrograms(t, s, false)
	together(conditions, 2, func(c condition) {
		t.Run(c.name, func(t *testing.T) { run(t, s, peers, c) })
	})
	t.Run("answers", func(t *testing.T) { runAnswers(t, s, peers) })
	for _, c := range soleConditions {
		t.Run(c.name, func(t *testing.T) { run(t, s, peers, c) })
	}
}

// together calls f for each item, with up to n calls at a time. Subtests that it runs do not count toward -parallel.
func together[T any](items []T, n int, f func(T)) {
	var calls sync.WaitGroup
	slots := make(chan struct{}, n)
	for _, item := range items {
		slots <- struct{}{}
		calls.Go(func() {
			defer func() { <-slots }()
			f(item)
		})
	}
	calls.Wait()
}
