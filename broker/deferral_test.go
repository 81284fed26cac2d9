package broker

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/protocol"
)

// mirror has a second replica of each partition. It applies, expires and compacts only when a test says so.
type mirror struct {
	*fixture
	leader *fixture
}

func newMirror(leader *fixture) mirror {
	m := mirror{newManualNode(leader.t, Options{Self: "mirror", Peers: &directPeers{to: leader.Broker}}), leader}
	for id := range leader.logs {
		m.open(uint16(id))
	}
	m.SetCatalog(leader.catalog.Load())
	return m
}

func (m mirror) open(id uint16) {
	m.logs = append(m.logs, &memoryLog{partition: m.ensureReplica(id)})
	m.OpenPartition(id, mirrorLog{m.logs[id]})
}

type mirrorLog struct{ *memoryLog }

func (mirrorLog) IsLeader() bool { return false }

// catchUp applies the leader's entries, with one split at most.
func (m mirror) catchUp() {
	synctest.Wait()
	for id, log := range m.leader.logs {
		s, _ := m.Broker.Splitter(uint16(id))
		log.mu.Lock()
		entries := log.entries
		log.mu.Unlock()
		for _, entry := range entries[s.p.Applied():] {
			if s.p.Apply(s.p.Applied()+1, entry); !s.Frozen() || len(m.logs) == len(m.leader.logs) {
				continue
			}
			freeze, _ := s.p.Freeze()
			split := freeze.Split
			snapshot, release, err := s.Copy(m.t.Context(), split)
			m.check(err)
			var state bytes.Buffer
			m.check(errors.Join(snapshot.Persist(&state), m.ensureReplica(split.Child).Restore(&state, "")))
			release()
			m.open(split.Child)
		}
	}
	m.SetCatalog(m.leader.catalog.Load())
}

func (m mirror) step(chance *rand.Rand) {
	switch p, n := m.ensureReplica(uint16(chance.IntN(len(m.logs)))), chance.IntN(100); {
	case n < 20 || len(m.logs) < len(m.leader.logs):
		m.catchUp()
	case n < 22:
		p.Probe().Trim(time.Now(), p.LogTime())
	case n < 23:
		m.rewriteSegments(p)
	}
}

func TestADeferredGapIsReportedByEverySource(t *testing.T) {
	for _, source := range []string{"same", "feed", "uncompacted", "unexpired", "lagging"} {
		for _, selectors := range [][]string{{"*"}, {"a", "b"}} {
			t.Run(fmt.Sprint(source, selectors), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { resumeAmongCompacted(t, source, selectors) })
			})
		}
	}
}

func resumeAmongCompacted(t *testing.T, source string, selectors []string) {
	f := newFixture(t, 1, protocol.Policy{Pattern: "a", MaxAge: "1s"})
	m := newMirror(f)
	edge, _ := newEdge(t, f)
	cursor := f.want(f.subscribe("latest", selectors...))
	edge.subscribe(cursor, selectors...).Arm(func() {})
	synctest.Wait()
	for _, topic := range []string{"a", "b", "b", "a"} {
		f.publish(topic, topic)
	}
	m.catchUp()
	time.Sleep(2 * time.Second)
	f.prepareSplit()
	f.publish("b", "last")
	f.rewriteSegments(f.ensureReplica(0))
	first, err := f.subscribe(cursor, selectors...).Pull(1)
	f.check(err)
	next := m.fixture
	switch source {
	case "same":
		next = f
	case "feed":
		next = edge
	case "unexpired":
		m.catchUp()
	case "uncompacted":
		m.catchUp()
		m.ensureReplica(0).Probe().Trim(time.Now(), time.Now())
	}
	s := next.subscribe(first.Cursor, selectors...)
	got := append(textsOf(first), next.read(s, 1)...)
	m.catchUp()
	if got, want := append(got, next.read(s, 1)...), []string{"b", "b", "gap a 1-2 expired", "last"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if _, plain := f.poll(cursor, 100, selectors...); s.Cursor() != plain || len(plain) > len(cursor) {
		t.Errorf("got the final cursor %s, want %s and no longer than %s", s.Cursor(), plain, cursor)
	}
}

func TestDroppingAnotherPartitionsEventsKeepsGapsExact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		topic := movingTopic("a.")
		f := newFixture(t, 1, protocol.Policy{Pattern: topic, MaxEvents: 3})
		for i := range 10 {
			f.publish(fmt.Sprint("b.", i), "x")
		}
		f.publish(topic, "1")
		cursor := f.want(f.subscribe("latest", "a.*"))
		f.publish(topic, "2")
		f.publish(topic, "3")
		f.splitTo(2)
		f.publish(movingTopic("c."), "x")
		p := f.ensureReplica(1)
		f.rewriteSegments(p)
		f.publish(topic, "4")
		f.publish(topic, "5")
		for range 2 {
			f.want(f.subscribe(cursor, "a.*"), "gap "+topic+" 2-2 expired", "3", "4", "5")
			f.check(p.Restore(snapOf(t, p), ""))
		}
	})
}
