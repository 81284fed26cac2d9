package broker

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// cursorModel is a subscriber that reconnects for every page, with the offsets that it must get next.
type cursorModel struct {
	*rand.Rand
	t                 *testing.T
	nodes             []*fixture
	selectors, unused []string
	topics            []string
	published, got    map[string]uint64 // last offsets by topic
	cursor            string
}

func TestCursorsDeliverEachEventOnceUnderRandomChanges(t *testing.T) {
	seeds := uint64(48)
	if os.Getenv("PUSHD_CHAOS") == "long" {
		seeds = 1000
	} else if testing.Short() {
		seeds = 12
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newCursorModel(t, seed)
				for range 25 {
					[]func(){m.add, m.add, m.remove, func() { m.publish(20) }, func() {}}[m.IntN(5)]()
					m.page(1+m.IntN(30), true)
				}
				for !m.page(200, false) {
				}
				for _, topic := range topicsOfSelectors(m.selectors...) {
					if m.got[topic] != m.published[topic] {
						t.Errorf("%s: got up to offset %d, want %d", topic, m.got[topic], m.published[topic])
					}
				}
			})
		})
	}
}

func topicsOfSelectors(selectors ...string) (topics []string) {
	for _, s := range selectors {
		if prefix, ok := strings.CutSuffix(s, "*"); ok {
			topics = append(topics, prefix+"a", prefix+"b", prefix+"c")
		} else {
			topics = append(topics, s)
		}
	}
	return topics
}

func newCursorModel(t *testing.T, seed uint64) *cursorModel {
	m := &cursorModel{Rand: rand.New(rand.NewPCG(seed, 0)), t: t, published: map[string]uint64{}, got: map[string]uint64{}}
	f := newFixture(t, []int{1, 3, 8, 64}[seed%4])
	edge, _ := newEdge(t, f)
	m.nodes = []*fixture{f, edge}
	n, patterns := []int{2, 8, 32, 33, 64, 128}[seed/4%6], []int{0, 10, 60}[m.IntN(3)]
	all := numberedTopics(n + 25)
	for i := range all {
		if m.IntN(100) < patterns {
			all[i] += ".*"
		}
	}
	m.selectors, m.unused, m.topics = all[:n:n], all[n:], topicsOfSelectors(all...)
	m.publish(4 * len(m.topics))
	last := []uint64{0, 1, 2, 3, 1000}[m.IntN(5)]
	if m.cursor = fmt.Sprint("-", last); last == 1000 {
		m.cursor = "earliest"
	}
	for _, topic := range topicsOfSelectors(m.selectors...) {
		m.got[topic] = m.published[topic] - min(last, m.published[topic])
	}
	m.page(3, true)
	return m
}

// publish goes through the node without replicas, so that both nodes know what is acknowledged.
func (m *cursorModel) publish(n int) {
	var topics []string
	for range n {
		topic := m.topics[m.IntN(len(m.topics))]
		topics = append(topics, topic)
		m.published[topic]++
	}
	m.nodes[1].publishEach(topics, "x")
}

func (m *cursorModel) add() {
	if len(m.selectors) == protocol.MaxSelectors {
		return
	}
	if covered := topicsOfSelectors(m.selectors[0])[0]; m.IntN(3) == 0 && !slices.Contains(m.selectors, covered) {
		m.selectors = append(m.selectors, covered)
		return
	}
	m.selectors, m.unused = append(m.selectors, m.unused[0]), m.unused[1:]
}

func (m *cursorModel) remove() { m.selectors = m.selectors[min(1, len(m.selectors)-1):] }

// page reads once at a random node. If mayBreak, the connection may break after any event.
func (m *cursorModel) page(limit int, mayBreak bool) (upToDate bool) {
	m.Shuffle(len(m.selectors), func(i, j int) { m.selectors[i], m.selectors[j] = m.selectors[j], m.selectors[i] })
	s := m.nodes[m.IntN(2)].subscribe(m.cursor, m.selectors...)
	defer s.Close()
	b, err := s.Poll(m.t.Context(), limit)
	if err != nil {
		m.t.Fatal(err)
	}
	for _, item := range b.Items {
		if e := item.Event; e == nil || e.Offset != m.got[e.Topic]+1 {
			m.t.Fatalf("got event %+v, gap %+v, want the next after %v", e, item.Gap, m.got)
		}
		m.got[item.Event.Topic]++
		if m.cursor = item.Cursor; mayBreak && m.IntN(20) == 0 {
			return false
		}
	}
	if m.cursor = b.Cursor; !mayBreak { // the selectors are final
		m.cursor = wire.ShortCursor(b.Cursor, *m.nodes[0].salt.Load())
	}
	return b.UpToDate
}
