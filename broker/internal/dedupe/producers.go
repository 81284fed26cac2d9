package dedupe

import (
	"container/list"
	"encoding/binary"

	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// Producers remembers the sequence numbers of publishers that number their events. So an event that is sent twice is
// stored once, and events of a replaced instance of a publisher are refused. The 10,000 producers that published last
// are remembered. What is forgotten depends on log entries alone.
type Producers struct {
	byKey   map[Key]*list.Element
	recent  *list.List // of *producer; the one that published last is in front
	results int        // the events of all producers
}

// producer is one publisher of one topic.
type producer struct {
	key    Key
	epoch  uint64      // the producer's own, not the topic's
	next   uint64      // the sequence number that comes next
	events []sentEvent // the last ones, oldest first
}

// sentEvent is the answer to an event. The producer gets it again if it sends the event again.
type sentEvent struct {
	seq                     uint64
	offset, epoch, position uint64
	time                    int64
	publish                 uint64 // as in SeenID
}

const (
	maxProducers      = 10_000 // that a partition remembers
	maxProducerEvents = 64     // events of a producer that are recognised with their places
)

func NewProducers() *Producers {
	return &Producers{byKey: map[Key]*list.Element{}, recent: list.New()}
}

func ProducerKey(topic, id string) Key { return EventKey(topic, "\x00producer\x00"+id) }

func (ps *Producers) find(key Key) *producer {
	if at := ps.byKey[key]; at != nil {
		return at.Value.(*producer)
	}
	return nil
}

// Check returns the answer to a producer's event if the event is refused or was stored before. Otherwise done is false,
// and the event is to be stored. epoch is the topic's, 0 if there is no topic.
func (ps *Producers) Check(key Key, epoch uint64, q *command.Proposal) (answer command.Result, done bool) {
	topic, p := q.Event.Topic, q.Producer
	known := ps.find(key)
	if known == nil {
		known = &producer{}
	}
	expected := known.next
	switch {
	case p.Epoch < known.epoch:
		return command.Result{Err: protocol.ProducerFenced.Errorf("producer %s publishes to %s with epoch %d; epoch %d is fenced", p.ID, topic, known.epoch, p.Epoch)}, true
	case p.Epoch > known.epoch:
		expected = 0
	case p.Seq < known.next:
		for _, s := range known.events {
			if s.seq == p.Seq && epoch != 0 && epoch <= s.epoch {
				return command.Result{Offset: s.offset, Epoch: s.epoch, Position: s.position, Time: s.time, Duplicate: !q.IsPublish(s.publish)}, true
			}
		}
		return command.Result{Duplicate: true}, true // it was stored so long ago that its place is not known any more
	}
	if p.Seq != expected {
		return command.Result{Err: protocol.SequenceMismatch.Errorf("expected sequence number %d of producer %s in epoch %d, got %d", expected, p.ID, p.Epoch, p.Seq).Expecting(expected)}, true
	}
	return command.Result{}, false
}

// Record notes that a producer's event was stored.
func (ps *Producers) Record(key Key, q *command.Proposal, s command.Result) {
	p, known := q.Producer, ps.find(key)
	if known == nil || known.epoch != p.Epoch {
		known = ps.put(&producer{key: key, epoch: p.Epoch})
	}
	if known.next = p.Seq + 1; len(known.events) == maxProducerEvents {
		known.events = append(known.events[:0], known.events[1:]...)
	} else {
		ps.results++
	}
	known.events = append(known.events, sentEvent{p.Seq, s.Offset, s.Epoch, s.Position, s.Time, q.Event.Offset})
	ps.recent.MoveToFront(ps.byKey[key])
}

// put remembers a producer, and forgets the one that has not published for longest.
func (ps *Producers) put(p *producer) *producer {
	if old := ps.byKey[p.key]; old != nil {
		ps.remove(old)
	}
	ps.results += len(p.events)
	ps.byKey[p.key] = ps.recent.PushFront(p)
	if ps.recent.Len() > maxProducers {
		ps.remove(ps.recent.Back())
	}
	return p
}

func (ps *Producers) remove(at *list.Element) {
	p := ps.recent.Remove(at).(*producer)
	delete(ps.byKey, p.key)
	ps.results -= len(p.events)
}

// Append writes the producers. The one that published last comes last.
func (ps *Producers) Append(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(ps.recent.Len()))
	for at := ps.recent.Back(); at != nil; at = at.Prev() {
		p := at.Value.(*producer)
		b = wire.AppendUvarints(b, p.key[0], p.key[1], p.epoch, p.next, uint64(len(p.events)))
		for _, s := range p.events {
			b = wire.AppendUvarints(b, s.seq, s.offset, s.epoch, s.position, uint64(s.time))
		}
	}
	return b
}

// Read adds the producers that Append has written.
func (ps *Producers) Read(r *wire.BinaryReader) {
	for range r.Count(maxProducers, 5) {
		p := &producer{key: Key{r.Uvarint(), r.Uvarint()}, epoch: r.Uvarint(), next: r.Uvarint()}
		for range r.Count(maxProducerEvents, 5) {
			p.events = append(p.events, sentEvent{seq: r.Uvarint(), offset: r.Uvarint(), epoch: r.Uvarint(), position: r.Uvarint(), time: int64(r.Uvarint())})
		}
		ps.put(p)
	}
}
