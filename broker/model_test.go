package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// pair is two replicas of one partition that apply the same entries, and a simple model of what they should contain.
type pair struct {
	*rapid.T
	replicas [2]*fixture
	edge     *fixture     // reads from the first replica, having none
	entries  [][]byte     // the log; indices from 1
	saved    [2]saved     // each replica's last snapshot
	clock    atomic.Int64 // nanoseconds since 1970; it never shows the same twice
	policy   protocol.Policy

	topics  map[string]*modelTopic
	ids     map[[2]string]command.Result // by topic and id
	readers []*modelReader
}

// saved is a snapshot of a replica, and how many entries are in it.
type saved struct {
	state   []byte
	entries int
}

// modelTopic holds all events of the present epoch of a topic.
type modelTopic struct {
	epoch  uint64
	last   uint64
	exists bool
	ended  map[uint64]uint64 // deleted epoch: its last offset
}

// modelReader remembers the events and gaps that a reader got.
type modelReader struct {
	selectors []string
	cursor    string
	exact     bool                         // names topics only: gaps begin exactly
	at        map[string]map[uint64]uint64 // topic, epoch: last offset given or reported lost
}

func TestReplicasAgreeWithEachOtherAndWithAModel(t *testing.T) {
	root := t.TempDir()
	rapid.Check(t, func(r *rapid.T) {
		p := &pair{T: r, topics: map[string]*modelTopic{}, ids: map[[2]string]command.Result{}}
		for i := range p.replicas {
			dir, err := os.MkdirTemp(root, "")
			if err != nil {
				r.Fatal(err)
			}
			f := openWithView(t, newBroker, Options{Self: "self", Dir: dir, TailBytes: 500, Now: p.now, PackAllTopics: i == 1}) // without housekeeping: the model does it
			f.OpenPartition(0, &memoryLog{partition: f.ensureReplica(0)})
			p.replicas[i] = f
			defer f.Close()
		}
		p.edge = openWithView(t, New, Options{Self: "edge", Dir: root, Peers: &directPeers{to: p.replicas[0].Broker}})
		defer p.edge.Close()
		p.setPolicy(0)
		for _, selectors := range [][]string{{"a"}, {"a", "b.x"}, {"b.*"}, {"**"}, {"a", "**"}} {
			exact := !slices.ContainsFunc(selectors, func(s string) bool { return s[len(s)-1] == '*' })
			p.readers = append(p.readers, &modelReader{selectors: selectors, cursor: "earliest", exact: exact, at: map[string]map[uint64]uint64{}})
		}
		r.Repeat(map[string]func(*rapid.T){
			"publish": p.publish, "delete": p.delete, "trim": p.trim, "cut": p.cut, "tend": p.tend, "forget": p.forget,
			"restart": p.restart, "crash": p.crash, "copy": p.copy, "read": p.read, "": p.compare,
		})
		for _, reader := range p.readers {
			for _, f := range p.nodes() {
				p.readAll(f, reader, 1000)
			}
		}
	})
}

func (p *pair) nodes() []*fixture { return []*fixture{p.replicas[0], p.replicas[1], p.edge} }

func (p *pair) now() time.Time { return time.Unix(0, p.clock.Add(1)) }

func (p *pair) draw(label string, n int) int { return rapid.IntRange(0, n-1).Draw(p.T, label) }

func (p *pair) topic() string {
	return []string{"a", "b.x", "b.y"}[p.draw("topic", 3)]
}

func (p *pair) apply(entry []byte) (result any) {
	p.entries = append(p.entries, entry)
	for i, f := range p.replicas {
		got := f.ensureReplica(0).Apply(uint64(len(p.entries)), entry)
		if i > 0 && !reflect.DeepEqual(got, result) {
			p.Fatalf("replicas answer differently: %+v and %+v", result, got)
		}
		result = got
	}
	return result
}

// publish applies an entry of one to three publishes.
func (p *pair) publish(*rapid.T) {
	p.clock.Add(int64(p.draw("pause", 3)))
	n := 1 + p.draw("batch", 3)
	var list []command.Proposal
	entry := command.AppendPublishHead(nil, max(1, p.now().UnixNano()-int64(p.draw("skew", 5))), 0, n)
	for range n {
		q := command.Proposal{Event: protocol.Event{Topic: p.topic(), ID: "ours", Data: bytes.Repeat([]byte{'x'}, p.draw("size", 200))}}
		if q.Named = p.draw("named", 2) == 0; q.Named {
			q.Event.ID = fmt.Sprint("id", p.draw("id", 5))
		}
		if p.draw("conditional", 4) == 0 {
			at := uint64(p.draw("if-match", 4))
			q.IfMatch = &at
		}
		list = append(list, q)
		entry = command.AppendProposal(entry, &q)
	}
	results := p.apply(entry).([]command.Result)
	for i := range list {
		p.published(&list[i], results[i])
	}
}

func (p *pair) published(q *command.Proposal, got command.Result) {
	t := p.topics[q.Event.Topic]
	if t == nil {
		t = &modelTopic{ended: map[uint64]uint64{}}
		p.topics[q.Event.Topic] = t
	}
	last := uint64(0)
	if t.exists {
		last = t.last
	}
	key := [2]string{q.Event.Topic, q.Event.ID}
	first, known := p.ids[key]
	switch {
	case q.Named && known && t.exists && first.Epoch == t.epoch:
		first.Duplicate = true
		if got != first {
			p.Fatalf("id %v again: got %+v, want %+v", key, got, first)
		}
		return
	case q.IfMatch != nil && *q.IfMatch != last:
		if protocol.CodeOf(got.Err) != protocol.OffsetMismatch {
			p.Fatalf("If-Match %d on %d: got %+v", *q.IfMatch, last, got)
		}
		return
	case got.Err != nil || got.Duplicate || got.Offset != last+1:
		p.Fatalf("publish: got %+v, want offset %d", got, last+1)
	}
	if !t.exists {
		if got.Epoch != got.Position || t.ended[got.Epoch] != 0 {
			p.Fatalf("first event: got epoch %d at %d", got.Epoch, got.Position)
		}
		t.epoch, t.exists = got.Epoch, true
	}
	if got.Epoch != t.epoch {
		p.Fatalf("got epoch %d, want %d", got.Epoch, t.epoch)
	}
	t.last = got.Offset
	if q.Named {
		p.ids[key] = got
	}
}

func (p *pair) delete(*rapid.T) {
	name := p.topic()
	err, _ := p.apply(command.EncodeDelete(p.now().UnixNano(), name)).(error)
	t := p.topics[name]
	if exists := t != nil && t.exists; exists != (err == nil) {
		p.Fatalf("delete of %s: got %v, exists: %v", name, err, exists)
	} else if exists {
		t.ended[t.epoch], t.exists = t.last, false
	}
}

func (p *pair) setPolicy(events uint64) {
	p.policy = protocol.Policy{Pattern: "**", MaxEvents: events}
	for _, f := range p.nodes() {
		f.SetCatalog(&catalog.Catalog{ClusterID: testCluster, Partitions: [][]string{{"self"}}, Policies: []protocol.Policy{p.policy}})
	}
	sequence := p.replicas[0].ensureReplica(0).Policies().Sequence() + 1
	p.apply((&command.PolicyChange{Sequence: sequence, Rules: command.CurrentRules, Edits: []catalog.PolicyEdit{{Policy: p.policy}}}).Encode())
}

// trim lowers the limits of the policy. It never raises them: removals are not in the log, so after a crash old events
// could come back, from before the start of a reader.
func (p *pair) trim(*rapid.T) {
	keep := uint64(1 + p.draw("keep", 6))
	if p.policy.MaxEvents != 0 {
		keep = min(keep, p.policy.MaxEvents)
	}
	p.setPolicy(keep)
	for _, f := range p.replicas {
		f.ensureReplica(0).Probe().Trim(p.now(), p.now())
	}
}

// forget makes both replicas forget a topic, as if it had long been empty.
func (p *pair) forget(*rapid.T) {
	name := p.topic()
	t := topicOf(p.replicas[0].ensureReplica(0), name)
	if t == nil {
		return
	}
	p.apply(command.EncodeForget(p.now().UnixNano(), []command.UnusedTopic{{Name: t.Name, Epoch: t.Epoch, LastPosition: t.LastPosition}}))
	m := p.topics[name]
	if !m.exists {
		return
	}
	m.ended[m.epoch], m.exists = m.last, false
	for _, reader := range p.readers {
		if !reader.exact { // a pattern's reader is not told of events that retention removed before its start
			reader.move(name, m.epoch, m.last)
		}
	}
}

// tend seals and compacts the segments of one replica.
func (p *pair) tend(*rapid.T) {
	if err := p.replicas[p.draw("replica", 2)].ensureReplica(0).Probe().Tidy(); err != nil {
		p.Fatal(err)
	}
}

// cut begins a new segment on both, as if the last one was full.
func (p *pair) cut(*rapid.T) {
	for _, f := range p.replicas {
		s := f.ensureReplica(0)
		if len(segmentsOf(s)) == 0 || segmentsOf(s)[len(segmentsOf(s))-1].Len() == 0 {
			return
		}
		if err := s.Probe().CutSegment(); err != nil {
			p.Fatal(err)
		}
	}
}

func (p *pair) snapshot(replica int) (*bytes.Buffer, []replica.File) {
	s, err := p.replicas[replica].ensureReplica(0).Snapshot()
	var state bytes.Buffer
	if err == nil {
		err = s.Persist(&state)
	}
	if err != nil {
		p.Fatal(err)
	}
	p.saved[replica] = saved{slices.Clone(state.Bytes()), len(p.entries)}
	return &state, s.Files()
}

// crash drops everything that a replica has in memory. It begins again with its last snapshot, and applies the rest of
// the log.
func (p *pair) crash(*rapid.T) {
	replica := p.draw("replica", 2)
	last := p.saved[replica]
	if last.state == nil {
		return
	}
	s := p.replicas[replica].ensureReplica(0)
	if err := s.Restore(bytes.NewReader(last.state), ""); err != nil {
		p.Fatal(err)
	}
	p.catchUp(replica)
}

// catchUp applies the entries that follow a replica's last snapshot, which it has just restored, and then retention.
func (p *pair) catchUp(replica int) {
	s := p.replicas[replica].ensureReplica(0)
	for i := p.saved[replica].entries; i < len(p.entries); i++ {
		s.Apply(uint64(i+1), p.entries[i])
	}
	s.Probe().Trim(p.now(), p.now())
}

// restart restores a replica from its own snapshot, in place, after retention
// has gone on.
func (p *pair) restart(r *rapid.T) {
	replica := p.draw("replica", 2)
	f := p.replicas[replica]
	state, _ := p.snapshot(replica)
	if p.draw("trim", 2) == 0 {
		p.trim(r)
	}
	if err := f.ensureReplica(0).Restore(state, ""); err != nil {
		p.Fatal(err)
	}
	p.catchUp(replica)
}

// copy restores one replica from the other's snapshot.
func (p *pair) copy(r *rapid.T) {
	from := p.draw("from", 2)
	state, files := p.snapshot(from)
	p.saved[1-from] = p.saved[from]
	to := p.replicas[1-from].ensureReplica(0)
	dir := filepath.Join(to.SegmentPath(""), "received")
	if p.draw("trim", 2) == 0 {
		p.trim(r) // what it removes now is left out
	}
	if err := errors.Join(os.MkdirAll(dir, 0o700), copyFiles(files, dir), to.Restore(state, dir)); err != nil {
		p.Fatal(err)
	}
	p.catchUp(1 - from)
}

// compare checks the segments byte for byte, and the topics.
func (p *pair) compare(*rapid.T) {
	texts := [2]map[string][]byte{{}, {}}
	for i, f := range p.replicas {
		for _, s := range segmentsOf(f.ensureReplica(0)) {
			written, err := os.ReadFile(s.Path)
			if err != nil {
				p.Fatal(err)
			}
			texts[i][filepath.Base(s.Path)] = append(written[:s.Size-int64(len(s.Unwritten))], s.Unwritten...)
		}
	}
	for name, text := range texts[0] { // retention may have taken a segment from one of them
		other, both := texts[1][name]
		// After a crash, the segments of a replica may begin elsewhere.
		if n := min(len(text), len(other)); both && !bytes.Equal(text[:n], other[:n]) {
			p.Fatalf("segment %s differs", name)
		}
	}
	for _, f := range p.replicas {
		for name, want := range p.topics {
			t := topicOf(f.ensureReplica(0), name)
			if want.exists && (t == nil || !t.Exists() || t.Last != want.last || t.Epoch != want.epoch) {
				p.Fatalf("%s: got %+v, want %+v", name, t, want)
			}
			if want.exists && t.Events() > p.policy.MaxEvents && p.policy.MaxEvents > 0 {
				p.Fatalf("%s: %d events are kept, the policy says %d", name, t.Events(), p.policy.MaxEvents)
			}
		}
	}
}

func (p *pair) read(*rapid.T) {
	reader := p.readers[p.draw("reader", len(p.readers))]
	f := p.nodes()[p.draw("at", 3)]
	if p.draw("all", 2) == 0 {
		p.readAll(f, reader, 1+p.draw("limit", 5))
		return
	}
	p.pull(f, reader, 1+p.draw("limit", 5))
}

// pull makes one poll with the reader's cursor.
func (p *pair) pull(f *fixture, m *modelReader, limit int) (more bool) {
	start, err := wire.ParseStart(m.cursor, time.Unix(0, 0))
	if err != nil {
		p.Fatal(err)
	}
	selectors, err := protocol.ParseSelectors(m.selectors)
	if err != nil {
		p.Fatal(err)
	}
	s, err := f.Subscribe(selectors, start, SubscribeOptions{})
	if err != nil {
		p.Fatal(err)
	}
	defer s.Close()
	s.Settle(context.Background())
	b, err := s.Pull(limit)
	if err != nil {
		p.Fatal(err)
	}
	if m.cursor == "earliest" {
		p.begin(f, m)
	}
	for _, item := range b.Items {
		if item.Gap != nil {
			p.gap(m, item.Gap)
		} else {
			p.event(m, item.Event)
		}
		m.cursor = item.Cursor
	}
	m.cursor = b.Cursor
	return !b.UpToDate
}

// begin notes which events are gone when a reader begins. The reader gets no gap for them.
func (p *pair) begin(f *fixture, m *modelReader) {
	for name, t := range p.topics {
		m.at[name] = maps.Clone(t.ended)
		if t.exists {
			if f == p.edge {
				f = p.replicas[0]
			}
			m.at[name][t.epoch] = topicOf(f.ensureReplica(0), name).First - 1
		}
	}
}

// had returns the last offset that a reader got, or that was in a gap.
func (m *modelReader) had(topic string, epoch uint64) uint64 { return m.at[topic][epoch] }

func (m *modelReader) move(topic string, epoch, to uint64) {
	if m.at[topic] == nil {
		m.at[topic] = map[uint64]uint64{}
	}
	m.at[topic][epoch] = to
}

func (p *pair) event(m *modelReader, e *Record) {
	if last := m.had(e.Topic, e.Epoch); e.Offset != last+1 {
		p.Fatalf("%v: event %d of %s (epoch %d) after %d", m.selectors, e.Offset, e.Topic, e.Epoch, last)
	}
	m.move(e.Topic, e.Epoch, e.Offset)
}

func (p *pair) gap(m *modelReader, g *protocol.Gap) {
	last := m.had(g.Topic, g.Epoch)
	if g.To <= last && !m.exact {
		return // a pattern's cursor does not say what was gone before it began
	}
	if g.To <= last || g.From > last+1 || m.exact && g.From != last+1 {
		p.Fatalf("%v: gap %+v after offset %d", m.selectors, *g, last)
	}
	m.move(g.Topic, g.Epoch, g.To)
}

// readAll polls to the end and checks that nothing is missing.
func (p *pair) readAll(f *fixture, m *modelReader, limit int) {
	for n := 0; p.pull(f, m, limit); n++ {
		if n > 10_000 {
			p.Fatalf("%v never comes to the end", m.selectors)
		}
	}
	selectors, _ := protocol.ParseSelectors(m.selectors)
	for name, t := range p.topics {
		if !slices.ContainsFunc(selectors, func(s protocol.Selector) bool { return s.Match(name) }) {
			continue
		}
		all := maps.Clone(t.ended)
		if t.exists {
			all[t.epoch] = t.last
		}
		for epoch, last := range all {
			if got := m.had(name, epoch); got != last {
				p.Fatalf("%v at the end: %s (epoch %d) was given up to %d, want %d", m.selectors, name, epoch, got, last)
			}
		}
	}
}
