package attemptlog

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/protocol"
)

// modelPlaces are so few that a short run meets every limit.
var modelPlaces = places{reserved: 6, shared: 16, total: 20}

// modelNode is a node with a real log.
type modelNode struct {
	*node
	skew    time.Duration // of its copy of the cluster's time
	opened  time.Time
	waiting bool      // for the cluster's time after a start; meanwhile it sends nothing, and its clock is far off
	unclean bool      // it has crashed since it last knew the time
	crashed time.Time // the date of its latest crash; zero: none
	made    []modelAttempt
}

type modelAttempt struct {
	Attempt
	key Key
}

// model remembers every attempt of a cluster. Offsets number the attempts.
type model struct {
	t       *testing.T
	random  *rand.Rand
	nodes   []*modelNode
	leader  *modelNode
	keys    []Key
	events  []modelAttempt // the latest attempt of each
	serial  uint64
	losses  map[Key]time.Time // the latest result of latestLoss so far
	outcome map[string]int    // how often each kind of page was checked
}

func TestMergedPagesAgreeWithAModel(t *testing.T) {
	outcome := map[string]int{}
	seeds := uint64(30)
	if testing.Short() {
		seeds = 5
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := &model{t: t, random: rand.New(rand.NewPCG(seed, 0)), losses: map[Key]time.Time{}, outcome: outcome}
				m.run()
			})
		})
	}
	for _, kind := range []string{"lacking", "no loss", "full page", "first attempt"} {
		if outcome[kind] < 20 {
			t.Errorf("got %d pages of the kind %q, want at least 20", outcome[kind], kind)
		}
	}
}

func (m *model) run() {
	for range 3 {
		n := &modelNode{node: &node{t: m.t, places: modelPlaces, path: filepath.Join(m.t.TempDir(), "attempts")}}
		n.skew = time.Duration(m.random.IntN(200)-100) * time.Millisecond
		n.open(false)
		defer func() { n.Close() }()
		m.nodes = append(m.nodes, n)
	}
	m.leader = m.nodes[0]
	for step := range 100 {
		if step%25 == 0 {
			m.keys = append(m.keys, Key{ID: fmt.Sprint("wh_", step), Created: time.Now().UnixNano()})
			time.Sleep(time.Second)
		}
		m.step()
		for _, key := range m.keys {
			if loss := m.latestLoss(key); loss.After(m.losses[key]) {
				m.losses[key] = loss
			}
		}
		for range 8 {
			m.check(pick(m.random, m.keys))
		}
		time.Sleep(time.Duration(700+m.random.IntN(600)) * time.Millisecond)
		synctest.Wait()
	}
}

func pick[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }

func (m *model) step() {
	n := pick(m.random, m.nodes)
	switch choice := m.random.IntN(30); {
	case choice == 0:
		m.sendBurst() // which the crash loses, if the node is the leader
		time.Sleep(300 * time.Millisecond)
		n.crash()
		n.opened, n.waiting, n.unclean = time.Now(), true, true
	case choice < 3:
		n.restart()
		n.opened, n.waiting = time.Now(), true
	case choice < 7:
		m.leader = n
	case choice < 15:
		n.learnTime()
	default:
		m.sendBurst()
	}
}

func (n *modelNode) learnTime() {
	n.DateLoss(n.opened.Add(n.skew))
	if n.unclean {
		n.crashed = n.opened.Add(n.skew)
	}
	n.waiting, n.unclean = false, false
}

func (n *modelNode) now() time.Time {
	if n.waiting {
		return time.Now().Add(-48 * time.Hour)
	}
	return time.Now().Add(n.skew)
}

// sendBurst makes first attempts, and at most one retry or resend. They end in another order than they began.
func (m *model) sendBurst() {
	m.leader.learnTime()
	if len(m.events) > 0 && m.random.IntN(2) == 0 {
		again := &m.events[m.random.IntN(len(m.events))]
		again.Number++
		if m.random.IntN(3) == 0 {
			again.Number, again.Repeat = 1, true
		}
		m.send(*again)
	}
	key := pick(m.random, m.keys)
	for range m.random.IntN(7) {
		topic := pick(m.random, []string{"rides.1", "rides.2", "fares"})
		first := modelAttempt{key: key, Attempt: Attempt{EventID: fmt.Sprint("e", len(m.events)), Topic: topic, Number: 1}}
		m.events = append(m.events, first)
		m.send(first)
	}
}

func (m *model) send(a modelAttempt) {
	m.serial++
	a.Offset, a.Status = m.serial, pick(m.random, []int{200, 500})
	a.Took = time.Duration(m.random.IntN(400))*time.Millisecond + time.Duration(m.serial) // so that no two times are equal
	a.URL = pick(m.random, []string{"https://a.example/", "https://b.example/"})          // each change begins a run
	a.At = m.leader.now().Add(-a.Took)
	m.leader.Add(a.key, &a.Attempt, protocol.WebhookStats{Attempts: 1})
	m.leader.made = append(m.leader.made, a)
}

func (m *model) randomQuery() *protocol.WebhookAttemptQuery {
	q := &protocol.WebhookAttemptQuery{Limit: pick(m.random, []int{1, 3, 8, 100}), Failed: m.random.IntN(5) == 0}
	q.Topic = pick(m.random, []string{"", "", "", "rides.*", "fares"})
	if len(m.events) > 0 && m.random.IntN(2) == 0 {
		recent := m.events[max(0, len(m.events)-pick(m.random, []int{5, 1000})):]
		q.EventID = pick(m.random, recent).EventID
	}
	return q
}

// truth returns the page of a history that has lost nothing.
func (m *model) truth(key Key, q *protocol.WebhookAttemptQuery) (page []modelAttempt) {
	for _, n := range m.nodes {
		for _, a := range n.made {
			topic := q.Topic == "" || q.Topic == a.Topic || q.Topic == "rides.*" && a.Topic != "fares"
			if a.key == key && topic && (q.EventID == "" || q.EventID == a.EventID) && (!q.Failed || a.Status != 200) {
				page = append(page, a)
			}
		}
	}
	slices.SortFunc(page, func(a, b modelAttempt) int { return b.At.Compare(a.At) })
	return page[:min(len(page), q.Limit)]
}

// latestLoss returns the latest time of a crash since the webhook's creation, or of an attempt that a node no longer has.
func (m *model) latestLoss(key Key) (latest time.Time) {
	for _, n := range m.nodes {
		if n.crashed.After(time.Unix(0, key.Created)) && n.crashed.After(latest) {
			latest = n.crashed
		}
		kept := offsetsOf(n.Find(key, &protocol.WebhookAttemptQuery{Limit: 100}).Attempts)
		for _, a := range n.made {
			if a.key == key && a.At.After(latest) && !slices.Contains(kept, a.Offset) {
				latest = a.At
			}
		}
	}
	return latest
}

func offsetsOf(attempts []protocol.WebhookAttempt) (offsets []uint64) {
	for _, a := range attempts {
		offsets = append(offsets, a.Offset)
	}
	return offsets
}

// check runs a random query, for which one node may be silent.
func (m *model) check(key Key) {
	q, silent, unknown := m.randomQuery(), m.random.IntN(30), false
	var pages []Page
	for i, n := range m.nodes {
		page := Page{Silent: true}
		if i != silent {
			page = n.Find(key, q)
		}
		pages, unknown = append(pages, page), unknown || page.Silent || n.unclean
	}
	got, want := Merge(pages, q, pick(m.random, m.nodes).now()), m.truth(key, q)
	whole := slices.EqualFunc(offsetsOf(got.Attempts), want, func(offset uint64, a modelAttempt) bool { return offset == a.Offset })
	if !whole {
		m.outcome["lacking"]++
	}
	if !got.Incomplete && (unknown || !whole) {
		m.t.Fatalf("%+v: got the complete page %v, want an incomplete one, or %+v", q, offsetsOf(got.Attempts), want)
	}
	if !unknown {
		m.checkTime(key, got.CompleteSince)
		m.checkCompleteness(got, want, q)
	}
}

// checkTime checks that a list's time follows the latest loss. A restart can bring a dropped attempt back from the file,
// and the time may then follow that attempt or not.
func (m *model) checkTime(key Key, since time.Time) {
	got := since
	if !since.IsZero() {
		got = since.Add(-1)
	}
	if least, most := m.latestLoss(key), m.losses[key]; got.Before(least) || got.After(most) {
		m.t.Fatalf("%s: got a loss up to %v, want %v to %v", key.ID, got, least, most)
	}
}

// checkCompleteness checks that a page is incomplete exactly if it covers time before its CompleteSince.
func (m *model) checkCompleteness(got protocol.WebhookAttempts, want []modelAttempt, q *protocol.WebhookAttemptQuery) {
	since := got.CompleteSince
	var oldest modelAttempt
	if len(want) > 0 {
		oldest = want[len(want)-1]
	}
	reason := ""
	switch {
	case since.IsZero():
		reason = "no loss"
	case oldest.At.Before(since):
	case len(want) == q.Limit:
		reason = "full page"
	case q.EventID != "" && oldest.Number == 1 && !oldest.Repeat:
		reason = "first attempt"
	}
	m.outcome[reason]++
	if got.Incomplete != (reason == "") {
		m.t.Fatalf("%+v: got incomplete %v for %v since %v; reason to be complete: %q", q, got.Incomplete, offsetsOf(got.Attempts), since, reason)
	}
}
