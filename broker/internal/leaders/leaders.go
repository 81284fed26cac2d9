// Package leaders knows which nodes hold a partition, which of them leads it, and how far the leaders are.
//
// A node with a replica learns this from the log of the partition. A node without one asks other nodes, and remembers
// their answers. Any goroutine may use a [Set]. It holds no lock while it asks.
package leaders

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pushd/pushd/broker/catalog"
)

const (
	check           = 50 * time.Millisecond  // between checks whether a node that was asked still leads
	Timeout         = 200 * time.Millisecond // within which a node has to say which node leads, or how far it is
	replacedTimeout = time.Second            // for which a leader that was replaced may still answer
	askTimeout      = 5 * time.Second        // for which a question waits, since other readers may use the answer
	unlistedFor     = 5 * time.Second        // for which a reported leader is trusted although the catalog has moved its replica away
	askPause        = 20 * time.Millisecond  // between attempts to find a leader
	maxPartitions   = 1024                   // in one question
	maxNodeName     = 255                    // bytes of a node's id
)

// Log is the part of a partition's replicated log that deals with leadership.
type Log interface {
	Leader() (node string, known bool)
	// Established returns nil once this node leads and has applied what earlier leaders have acknowledged. If ctx has ended, it
	// does not wait.
	Established(ctx context.Context) error
	// Confirm returns nil once a quorum has confirmed that the log has everything that was acknowledged before the call.
	Confirm(ctx context.Context) error
}

// Options configure a [Set].
type Options struct {
	Self    string // this node's id
	Catalog func() *catalog.Catalog
	Log     func(partition uint16) Log // nil if this node has no replica
	// AskNode asks a node which node leads a partition.
	AskNode func(ctx context.Context, node string, partition uint16) (leader string, err error)
	// AskPositions sends a node a request that [Set.Positions] answers.
	AskPositions func(ctx context.Context, node string, req []byte) ([]byte, error)
	Go           func(f func(ctx context.Context)) bool // runs f until the node stops; false if it is stopping
}

// Set holds what this node knows of the leaders of partitions.
type Set struct {
	Options
	Acked Acked

	mu    sync.Mutex      // guards what follows
	known map[uint16]hint // the leaders of partitions that this node has no replica of, as other nodes have said
	nodes map[string]*nodeQuestions
	// silent holds, by partition, the leader that did not answer in time. Readers do not wait for it until it answers.
	silent    map[uint16]string
	confirmed map[uint16]confirmations
	wanted    map[uint16]time.Time // the partitions to renew, and when they were last read; renew runs while there are any
	renewed   chan struct{}        // closed after a round of renewals
}

// hint is a leader that another node has reported.
type hint struct {
	node string
	at   time.Time
}

// New returns a set that knows nothing yet.
func New(o Options) *Set {
	return &Set{
		Options: o, known: map[uint16]hint{}, nodes: map[string]*nodeQuestions{}, silent: map[uint16]string{},
		confirmed: map[uint16]confirmations{}, wanted: map[uint16]time.Time{}, renewed: make(chan struct{}),
	}
}

// NoteLeader remembers what another node has said about a partition's leader.
func (s *Set) NoteLeader(partition uint16, node string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.known[partition] = hint{node, time.Now()}
}

// Leader returns the node that leads a partition, as far as this node knows.
func (s *Set) Leader(id uint16) (node string, known bool) {
	if log := s.Log(id); log != nil {
		return log.Leader()
	}
	current := s.Catalog()
	if int(id) >= len(current.Partitions) {
		return "", false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if h := s.known[id]; slices.Contains(current.Partitions[id], h.node) || h.node != s.Self && time.Since(h.at) < unlistedFor {
		return h.node, true
	}
	return current.Partitions[id][0], true
}

// Replicas lists the other nodes that hold a partition, the leader first.
func (s *Set) Replicas(id uint16) (nodes []string) {
	current := s.Catalog()
	if int(id) >= len(current.Partitions) {
		return nil
	}
	leader, known := s.Leader(id)
	if known && leader != s.Self {
		nodes = append(nodes, leader)
	}
	for _, n := range current.Partitions[id] {
		if n != s.Self && n != leader {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// WhileLeads returns the context of a request to the leader of a partition. It ends with ctx, and when another node is
// known to lead: the old leader may never answer. If once is true, the request can not be sent again. Then the old
// leader gets a second more, as long as it answers other requests.
func (s *Set) WhileLeads(ctx context.Context, partition uint16, node string, once bool) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	began := time.Now()
	var replaced time.Time // when another leader was first seen
	var look func()
	look = func() {
		if ctx.Err() != nil {
			return
		}
		leader, known := s.AskLeader(ctx, partition, node)
		gone := known && leader != node && s.isNews(partition, began)
		if gone && replaced.IsZero() {
			replaced = time.Now()
		}
		switch {
		case ctx.Err() != nil:
		case gone && !(once && time.Since(replaced) < replacedTimeout && s.Answers(ctx, partition, node)):
			cancel()
		default:
			time.AfterFunc(check, look)
		}
	}
	first := time.AfterFunc(check, look)
	return ctx, func() {
		first.Stop()
		cancel()
	}
}

// isNews reports whether this node's idea of a leader may be newer than a request. An older hint names a node that the request
// has tried already, and would end every request that a slow leader needs more than a moment for.
func (s *Set) isNews(partition uint16, since time.Time) bool {
	if s.Log(partition) != nil {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.known[partition].at.After(since)
}

// NamedBy asks a replica for its leader, and returns "" if it knows none.
func (s *Set) NamedBy(ctx context.Context, partition uint16, replica string) (leader string) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	leader, err := s.AskNode(ctx, replica, partition)
	if err != nil {
		return ""
	}
	return leader
}

// Answers reports whether a node answers at all.
func (s *Set) Answers(ctx context.Context, partition uint16, node string) bool {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	_, err := s.AskNode(ctx, node, partition)
	return err == nil
}

// AskLeader returns the leader when the node that may lead is silent. A node without a replica asks the other replicas
// first.
func (s *Set) AskLeader(ctx context.Context, partition uint16, silent string) (node string, known bool) {
	if s.Log(partition) == nil {
		s.learnLeader(ctx, partition, silent)
	}
	return s.Leader(partition)
}

// learnLeader asks the partition's other replicas for a leader that is not the silent node.
func (s *Set) learnLeader(ctx context.Context, partition uint16, silent string) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	for _, node := range s.Replicas(partition) {
		if node == silent {
			continue
		}
		if leader, err := s.AskNode(ctx, node, partition); err == nil && leader != "" && leader != silent {
			s.NoteLeader(partition, leader)
			return
		}
	}
}
