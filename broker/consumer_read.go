package broker

import (
	"time"
	"unsafe"

	"github.com/pushd/pushd/broker/consumer"
	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/broker/internal/space"
	"github.com/pushd/pushd/protocol"
)

// Place is the position and topic of an event.
type Place struct {
	Position uint64
	Topic    string
}

func placesOf(list []replica.Place) []Place {
	return unsafe.Slice((*Place)(unsafe.SliceData(list)), len(list))
}

// Consumers lists the partition's consumers by id.
func (p *Partition) Consumers() []consumer.Consumer { return p.replica().Consumers() }

// Consumer returns one of the partition's consumers.
func (p *Partition) Consumer(id string) (c consumer.Consumer, ok bool) {
	return p.replica().Consumer(id)
}

// EpochOf returns the stored epoch of one of a partition's consumers, 0 if it does not exist.
func EpochOf(p *Partition, id string) uint64 { return p.replica().EpochOf(id) }

// Places lists at most limit retained events after a position whose topics match, and the gaps between them. It reads
// only the index. It stops at upTo, or earlier so that Apply need not wait long. reached is the position where it
// stopped.
func (p *Partition) Places(after, upTo uint64, limit int, match func(topic string) bool) (list []Place, gaps []protocol.Gap, reached uint64) {
	return PlacesOf(p, nil, after, upTo, limit, match)
}

// PlacesOf is [Partition.Places] for a match function that accepts only topics of the given selectors, which lets it
// skip the events of other topics. Nil selectors stand for any topic.
func PlacesOf(p *Partition, selectors []protocol.Selector, after, upTo uint64, limit int, match func(topic string) bool) (list []Place, gaps []protocol.Gap, reached uint64) {
	found, gaps, reached := p.replica().Places(selectors, after, upTo, limit, match)
	return placesOf(found), gaps, reached
}

// Missed lists the gaps of a topic after one position, up to another.
func (p *Partition) Missed(topic string, after, upTo uint64) []protocol.Gap {
	return p.replica().Missed(topic, after, upTo)
}

// NextOf returns the position of a topic's next retained event after one position, up to another, and the gaps before
// it. The position is 0 if there is no such event. seen is the offset of the topic's last event up to the position
// after, 0 if the caller does not know it.
func (p *Partition) NextOf(name string, after, upTo, seen uint64) (next uint64, gaps []protocol.Gap) {
	return p.replica().NextOf(name, after, upTo, seen)
}

// DeferredUpTo returns the last position at which [PlacesOf] belatedly reports events that may lie between two
// positions, 0 if there are none. A consumer that may stop before that position needs [EarlyGaps].
func DeferredUpTo(p *Partition, after, upTo uint64, match func(topic string) bool) (position uint64) {
	return p.replica().DeferredUpTo(after, upTo, match)
}

// EarlyGaps brings forward the gaps that [PlacesOf] would report after a consumer has passed some of their events. The
// zero value is ready for one consumer of one partition. It is not safe for concurrent use.
type EarlyGaps struct{ gaps replica.EarlyGaps }

// Complete takes the gaps of a read that has reached a position. It adds those that may begin by then, and leaves out
// the offsets that it has added to earlier reads. selectors and match are those of the read.
func (e *EarlyGaps) Complete(p *Partition, selectors []protocol.Selector, match func(topic string) bool, gaps []protocol.Gap, reached uint64) (list []protocol.Gap) {
	return e.gaps.Complete(p.replica(), selectors, match, gaps, reached)
}

// Expiry shows the consumers of a partition which events retention is about to remove or has just removed.
type Expiry struct{ p *replica.Replica }

// ExpiryOf returns the expiry view of a replica.
func ExpiryOf(p *Partition) Expiry { return Expiry{p.replica()} }

// OlderThan returns the position up to which all events are older than age.
func (x Expiry) OlderThan(age time.Duration) uint64 { return x.p.OlderThan(age) }

// TakeRemoved returns the events that retention has removed since the previous call, at most the latest 32,768.
// Removals are recorded only while the partition has consumers.
func (x Expiry) TakeRemoved() []Place { return placesOf(x.p.TakeRemoved()) }

// Holds reports whether the partition keeps the events that consumers have not finished. Once it does, it always will.
func (x Expiry) Holds() bool { return x.p.Policies().Holds() }

// Trims reports whether the partition also keeps the events that webhooks have not finished, and removes an unfinished
// event by age only after its dead letter is stored. Once it does, it always will.
func (x Expiry) Trims() bool { return x.p.Policies().Trims() }

// CrowdedTopics returns, on the leader, the topics with a backlog above three quarters of its bound: first those that will
// refuse publishes, then those that will lose unfinished events.
func (x Expiry) CrowdedTopics() (refusing, dropping []string) {
	return divideCrowded(x.p.CrowdedTopics())
}

// OverdueTopics returns those of [Expiry.CrowdedTopics] that have events beyond their max_age.
func (x Expiry) OverdueTopics() (refusing, dropping []string) {
	return divideCrowded(x.p.OverdueTopics())
}

func divideCrowded(topics map[string]replica.Crowding) (refusing, dropping []string) {
	for topic, c := range topics {
		if c.Refusing {
			refusing = append(refusing, topic)
		}
		if c.Dropping {
			dropping = append(dropping, topic)
		}
	}
	return refusing, dropping
}

// GapAt returns the gap that a retained event would leave, without reading it. ok is false if it is not retained.
func (x Expiry) GapAt(at Place) (g protocol.Gap, ok bool) { return x.p.GapAt(replica.Place(at)) }

// Pressure reports whether the free disk space of most replicas is below twice the minimum, and below one and a half times.
func (x Expiry) Pressure() (short, nearlyFull bool) {
	level := x.p.Space().Level
	return level >= space.Short, level >= space.NearlyFull
}

// NoteDeadLettered lets the leader trim a topic up to an event, although the reader's progress has not passed it. The reader
// must have finished or dead-lettered all of the topic's events up to there.
func (x Expiry) NoteDeadLettered(reader string, last Place) {
	x.p.NoteDeadLettered(reader, replica.Place(last))
}

// Crowded reports whether a topic's events from the oldest unfinished one onward have reached three quarters of the bound
// at which it is full. If so, it returns the position of that event, and their number. It is cheap for other topics.
func (x Expiry) Crowded(topic string) (oldest, events uint64, ok bool) { return x.p.Crowded(topic) }

// Read returns an event even if retention has removed it. It returns nil if the record has left the disk or its topic
// was deleted.
func (x Expiry) Read(position uint64) (*Record, error) { return x.p.ReadExpired(position) }

// CheckStart returns an error if a consumer of the topics can't begin at a start.
func (b *Broker) CheckStart(topics []string, after string) error {
	return b.hub.CheckStart(topics, after)
}
