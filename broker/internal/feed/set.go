package feed

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/tails"
)

// Node is the node that feeds run on.
type Node interface {
	Holds(partition uint16) bool     // this node has a replica, which has caught up
	PartitionOf(topic string) uint16 // where a topic is
	WakeTopics(topics []string)      // wakes the readers of these topics
	WakePartition(partition uint16)  // wakes all readers that may read the partition
}

// Leaders knows which nodes hold a partition, and which of them leads it.
type Leaders interface {
	// Replicas lists the other nodes that hold a partition, the leader first.
	Replicas(partition uint16) []string
	// Leader returns the node that leads a partition, as far as this node knows.
	Leader(partition uint16) (node string, known bool)
	// AskLeader returns the leader when the node that may lead is silent. It asks the other replicas first.
	AskLeader(ctx context.Context, partition uint16, silent string) (node string, known bool)
	// NoteLeader remembers the leader that a replica has named.
	NoteLeader(partition uint16, node string)
	// Answers reports whether a node answers at all.
	Answers(ctx context.Context, partition uint16, node string) bool
}

// Sources reaches the replicas that streams come from.
type Sources interface {
	// Stream sends a [Request] and passes each [Frame] to recv. It returns when the stream has ended.
	Stream(ctx context.Context, node string, request []byte, recv func(frame []byte) error) error
	// Change sends a [Change] of a stream's request.
	Change(ctx context.Context, node string, change []byte) error
}

// Options configure a [Set].
type Options struct {
	Node    Node
	Leaders Leaders
	Sources Sources
	Routing func() catalog.Routing // the current table; nil: Node.PartitionOf never changes
	// Readable reports whether a replica serves reads of a partition. nil means that one does.
	Readable func(ctx context.Context, partition uint16) bool
	// Go runs f in a goroutine until the node stops. It returns false, and does not run f, if the node is stopping.
	Go           func(f func(ctx context.Context)) bool
	Bytes        int // of events that a feed keeps at most; all feeds share three times that
	MaxSelectors int // topics and patterns that each feed asks for one by one; others are served by all events
}

// Set holds the feeds of a node: one for each partition that is read here and held elsewhere.
type Set struct {
	Options
	budget tails.Budget

	mu    sync.Mutex // guards feeds; taken before a feed's lock
	feeds map[uint16]*Feed
}

// NewSet returns a set without feeds.
func NewSet(o Options) *Set { return &Set{Options: o, feeds: map[uint16]*Feed{}} }

// Get returns a partition's feed, nil if there is none.
func (s *Set) Get(partition uint16) *Feed {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.feeds[partition]
}

// open returns a partition's feed and starts it if need be. It returns nil if the node is stopping.
func (s *Set) open(partition uint16) *Feed {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.feeds[partition]; f != nil {
		return f
	}
	f := newFeed(s, partition)
	if !s.Go(f.run) {
		return nil
	}
	s.feeds[partition] = f
	return f
}

// Wait registers a reader, which is woken when there is something for a query. It does not do so if there is something
// already.
func (s *Set) Wait(partition uint16, q *Query) State {
	for f := s.open(partition); f != nil; f = s.open(partition) {
		if state := f.wait(q); state != ended {
			return state
		}
	}
	return Behind // the node is stopping, which the reader's next read says
}

// Leave removes a reader.
func (s *Set) Leave(r Reader) {
	if selectors := r.Selectors(); len(selectors) == 1 && !selectors[0].Pattern() {
		if f := s.Get(s.Node.PartitionOf(selectors[0].String())); f != nil {
			f.leave(r)
		}
		return
	}
	s.mu.Lock()
	list := slices.Collect(maps.Values(s.feeds))
	s.mu.Unlock()
	for _, f := range list {
		f.leave(r)
	}
}

// removeUnused removes a feed that is no longer needed. held says that this node has a replica now.
func (s *Set) removeUnused(f *Feed, held bool) (removed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ended { // it was restarted, and may have a successor
		return true
	}
	if f.ended = held || len(f.readers)+len(f.interests.All) == 0; f.ended {
		delete(s.feeds, f.partition)
	}
	return f.ended
}
