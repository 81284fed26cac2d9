package pacing

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

// The rounds of package delivery.
const (
	roundPause   = 100 * time.Millisecond
	roundTimeout = 400 * time.Millisecond
)

// market is one webhook on several nodes, which borrow from each other as dispatchers do.
type market struct {
	random     *rand.Rand
	now        time.Time     // monotonic
	ahead      time.Duration // of the cluster's time, which jumps
	partitions int
	loss       int // percent of the questions, and of the replies
	nodes      []*trader
}

type trader struct {
	Endpoint
	name    string
	waiting int  // events
	hanging bool // its requests do not end, so they outlast a recall

	round     *round // nil between rounds
	nextRound time.Time
}

// round is a node's question to all others. It arrives at each of them at its own time.
type round struct {
	request LoanRequest
	began   time.Time
	unasked []*trader
	granted Shares
	silent  bool // a question or a reply was lost, so the round lasts until its timeout
}

// newMarket deals the partitions out to 2 to 5 nodes. Each has a share with a request, so none may exceed its quota.
func newMarket(seed uint64, loss int) *market {
	m := &market{random: rand.New(rand.NewPCG(seed, 0)), now: time.Unix(1e9, 0), loss: loss}
	nodes := 2 + m.random.IntN(4)
	m.partitions = nodes + m.random.IntN(8)
	settings := Settings{Concurrency: m.partitions + m.random.IntN(MaxConcurrency-m.partitions+1), Rate: float64(m.random.IntN(2) * 1000)}
	for i := range nodes {
		n := &trader{name: fmt.Sprint("n", i), Endpoint: Endpoint{settings: settings}}
		var ranks []int
		for rank := i; rank < m.partitions; rank += nodes {
			ranks = append(ranks, rank)
		}
		n.Deal(ranks, m.partitions)
		m.nodes = append(m.nodes, n)
	}
	return m
}

func (m *market) allowed(n *trader) int { return n.ApplyQuota(m.partitions, m.now.Add(m.ahead), m.now) }

func (m *market) demand(n *trader) Demand {
	return n.Demand(true, func() int { return n.waiting }, m.now.Add(m.ahead))
}

// step lets some milliseconds pass, and has a random node send and borrow.
func (m *market) step() {
	m.now = m.now.Add(time.Duration(m.random.IntN(8)) * time.Millisecond)
	if m.random.IntN(500) == 0 {
		m.ahead = time.Duration(m.random.IntN(7200)-3600) * time.Second
	}
	n := m.nodes[m.random.IntN(len(m.nodes))]
	if m.random.IntN(100) == 0 {
		n.hanging = !n.hanging
	}
	if !n.hanging {
		n.inFlight -= min(m.random.IntN(n.inFlight/4+2), n.inFlight)
	}
	for allowed := m.allowed(n); n.waiting > 0 && n.inFlight < allowed && n.RateAllowsAt() == 0; n.waiting-- {
		n.bucket.use()
		n.inFlight++
		n.quota.notePeak(n.inFlight, m.now.Add(m.ahead))
	}
	m.borrow(n)
}

// borrow advances a node's round by one message.
func (m *market) borrow(n *trader) {
	switch r := n.round; {
	case r == nil:
		m.beginRound(n)
	case m.now.Sub(r.began) >= roundTimeout, len(r.unasked) == 0 && !r.silent:
		n.TakeLoan(r.granted, r.began.Add(LoanTerm))
		n.round, n.nextRound = nil, m.now.Add(roundPause)
	case len(r.unasked) > 0:
		lender := r.unasked[0]
		if r.unasked = r.unasked[1:]; m.random.IntN(100) < m.loss {
			r.silent = true
			return
		}
		m.allowed(lender)
		if granted := lender.Lend(n.name, r.request, m.demand(lender), m.now); m.random.IntN(100) < m.loss {
			r.silent = true
		} else {
			r.granted |= granted
		}
	}
}

func (m *market) beginRound(n *trader) {
	if m.now.Before(n.nextRound) || !n.MayBorrow(m.now) {
		return
	}
	allowed := m.allowed(n)
	request, ok := n.PlanLoan(m.demand(n), allowed)
	if !ok {
		return
	}
	n.round = &round{request: request, began: m.now}
	for _, i := range m.random.Perm(len(m.nodes)) {
		if m.nodes[i] != n {
			n.round.unasked = append(n.round.unasked, m.nodes[i])
		}
	}
}

// run has backlogs come and go at random nodes, and calls check after every step. It returns in how many steps a node had
// borrowed shares.
func (m *market) run(check func()) (borrowing int) {
	for range 3000 {
		if n := m.nodes[m.random.IntN(len(m.nodes))]; m.random.IntN(150) == 0 {
			n.waiting = m.random.IntN(2) * m.random.IntN(2000)
		}
		m.step()
		check()
		for _, n := range m.nodes {
			if n.quota.usable(m.now)&^n.quota.own != 0 {
				borrowing++
				break
			}
		}
	}
	return borrowing
}

func TestNoTwoNodesUseAShareAtOnce(t *testing.T) {
	for _, loss := range []int{0, 10, 60} {
		borrowing := 0
		for seed := range uint64(40) {
			m := newMarket(seed, loss)
			borrowing += m.run(func() {
				var used Shares
				for _, n := range m.nodes {
					usable := n.quota.usable(m.now)
					if both := used & usable; both != 0 {
						t.Fatalf("seed %d with %d%% loss: %s and another node use the shares %b", seed, loss, n.name, both)
					}
					used |= usable
				}
			})
		}
		if borrowing < 10_000 {
			t.Errorf("with %d%% loss: got loans in %d steps, want at least 10,000 for a meaningful test", loss, borrowing)
		}
	}
}

// A lost message lets a loan expire while its requests run on, so this holds only without loss.
func TestARecalledShareStaysLentUntilItsRequestEnds(t *testing.T) {
	for seed := range uint64(40) {
		m := newMarket(seed, 0)
		m.run(func() {
			inFlight := 0
			for _, n := range m.nodes {
				inFlight += n.inFlight
			}
			if most := m.nodes[0].settings.Concurrency; inFlight > most {
				t.Fatalf("seed %d: got %d requests in flight, want at most %d", seed, inFlight, most)
			}
		})
	}
}

func TestSharesReturnToTheirOwnersOnceNothingWaits(t *testing.T) {
	for seed := range uint64(20) {
		m := newMarket(seed, 10)
		m.run(func() {})
		for _, n := range m.nodes {
			n.waiting = 0
		}
		for began := m.now; m.now.Sub(began) < 15*time.Second; {
			m.step()
		}
		for _, n := range m.nodes {
			if got := n.quota.usable(m.now); got != n.quota.own {
				t.Errorf("seed %d: %s may use the shares %b, want its own, %b", seed, n.name, got, n.quota.own)
			}
		}
	}
}
