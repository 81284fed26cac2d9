// Package presencelog records in topics who joined and left other topics, where their policies or a [Scheme] ask for it.
//
// The leader of the record's partition watches the topic and writes. Nodes with members tell the leader which topics to
// watch.
//
//	recorder   which topics this node records
//	record     one topic's record: what it lacks, and how that is stored
//	schedule   when a record is updated
package presencelog

import (
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/cluster/presence"
	"github.com/pushd/pushd/protocol"
)

// Prefix begins the names of topics in which presence is recorded.
const Prefix = "$presence."

const (
	recordLag     = time.Minute     // at most between a join and its record
	recordPeriod  = time.Second     // between looks for topics whose presence is to be recorded
	recordRounds  = 10              // of them all are looked at anew
	recordCheck   = 5 * time.Second // between looks at one topic that nobody joins or leaves
	recordIdle    = 6               // such looks at an empty topic end its recording
	recordTopics  = 1000            // that one call tells of
	recordWorkers = 256             // concurrent updates of records
	manyTopics    = 10_000          // with more, they are scanned only after a join, and every recordRounds

	storeTimeout = 5 * time.Second       // for what a topic's record lacks
	retryPause   = 50 * time.Millisecond // after an error
	topicPause   = 20 * time.Microsecond // per topic between two scans, so that joins cannot keep a core busy with them
)

// Options say what a [Recorder] needs of its node.
type Options struct {
	NodeID   string
	Broker   *broker.Broker
	Presence *presence.Presence
	Catalog  func() *catalog.Catalog
	Leading  func() map[uint16]uint64                                      // the partitions that this node leads, with their terms
	Tell     func(ctx context.Context, nodeID string, topics []byte) error // has the other node call [Recorder.Serve]
	Log      *slog.Logger
	Scheme   Scheme // nil records by policy, below Prefix
}

// Recorder writes the records that this node is responsible for.
type Recorder struct {
	Options
	names   names
	running context.Context   // records end with it
	wake    chan struct{}     // capacity 1
	told    map[string]string // the leaders that know of topics here; run's own
	again   atomic.Bool       // some records may not be as they should: look at all of them
	wg      sync.WaitGroup

	mu      sync.Mutex // guards what follows
	active  map[string]struct{}
	queue   []*schedule // wait for an update
	workers int
	closed  bool
}

// New returns a recorder whose work ends with running.
func New(running context.Context, o Options) *Recorder {
	if o.Scheme == nil {
		o.Scheme = byPolicy(o.Catalog)
	}
	var n names
	n.prefix, n.occupied, n.vacated, n.joined, n.left, n.count = o.Scheme.Names()
	return &Recorder{Options: o, names: n, running: running, wake: make(chan struct{}, 1), told: map[string]string{}, active: map[string]struct{}{}}
}

// Notice is called when a member joins a recorded topic.
func (r *Recorder) Notice() {
	select {
	case r.wake <- struct{}{}:
	default: // it looks already
	}
}

// Run looks for topics to record until the node stops.
func (r *Recorder) Run() {
	defer r.close()
	ctx := r.running
	tick := time.NewTicker(recordPeriod)
	defer tick.Stop()
	var (
		led      map[uint16]uint64
		selected any // the scheme's version
		noticed  bool
	)
	for round := 0; ctx.Err() == nil; round++ {
		if version := r.Scheme.Version(); version != nil {
			if all := round%recordRounds == 0; all || noticed || version != selected || len(r.told) <= manyTopics {
				r.tellLeaders(ctx, all)
			}
			now := r.Leading()
			if again := r.again.Swap(false); again || !maps.Equal(now, led) || version != selected {
				r.resume(ctx, now)
				led, selected = now, version
			}
			time.Sleep(min(recordPeriod, time.Duration(len(r.told))*topicPause))
		} else {
			selected = nil
		}
		select {
		case <-ctx.Done():
		case <-r.wake:
			noticed = true
		case <-tick.C:
			noticed = len(r.wake) > 0
		}
	}
}

func (r *Recorder) close() {
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	r.wg.Wait()
}

// Records reports whether a topic's presence is recorded.
func (r *Recorder) Records(topic string) bool {
	record, _ := r.Scheme.Record(topic)
	return record != ""
}

// leader returns the node that writes a record.
func (r *Recorder) leader(record string) (node string, known bool) {
	return r.Broker.Leader(r.Catalog().PartitionOf(record))
}

// tellLeaders tells the leaders which topics have members here: new ones and
// those with a new leader, or all.
func (r *Recorder) tellLeaders(ctx context.Context, all bool) {
	told := make(map[string]string, len(r.told))
	news := map[string][]string{}
	for _, topic := range r.Presence.Topics() {
		record, _ := r.Scheme.Record(topic)
		leader, known := r.leader(record)
		if !known || record == "" {
			continue
		}
		if told[topic] = leader; all || r.told[topic] != leader {
			news[leader] = append(news[leader], topic)
		}
	}
	for leader, topics := range news {
		if leader == r.NodeID {
			r.begin(topics)
			continue
		}
		for part := range slices.Chunk(topics, recordTopics) {
			req, _ := json.Marshal(part) // texts always can be
			if err := r.Tell(ctx, leader, req); err != nil {
				r.Log.Debug("could not notify the leader of topics whose presence to record", "node", leader, "err", err)
				for _, topic := range part {
					delete(told, topic)
				}
			}
		}
	}
	r.told = told
}

// Serve starts to record topics that another node has members of.
func (r *Recorder) Serve(req []byte) error {
	var topics []string
	if err := json.Unmarshal(req, &topics); err != nil || len(topics) > recordTopics {
		return protocol.BadJSON.Errorf("expected a list of at most %d topics", recordTopics)
	}
	for _, topic := range topics {
		if err := protocol.CheckTopic(topic); err != nil {
			return err
		}
	}
	r.begin(topics)
	return nil
}

// resume continues the records of the partitions that this node leads, except
// those that end with nobody present. Members that are not recorded yet are
// reported by their nodes.
func (r *Recorder) resume(ctx context.Context, led map[uint16]uint64) {
	if len(led) == 0 {
		return
	}
	for after, more := "", true; more; {
		list, err := r.Broker.Topics(ctx, r.names.prefix, after, protocol.MaxPageEvents)
		if err != nil {
			r.Log.Debug("cannot list presence records", "err", err)
			r.again.Store(true)
			return
		}
		var topics []string
		for _, t := range list.Topics {
			topic := r.Scheme.Topic(t.Topic)
			if _, ours := led[t.Partition]; ours && topic != "" && !r.vacated(&t) {
				topics = append(topics, topic)
			}
		}
		r.begin(topics)
		after, more = list.Next, list.Next != ""
	}
}

// vacated reports whether a record ends with the departure of the last member,
// or has no events left.
func (r *Recorder) vacated(record *protocol.TopicInfo) bool {
	newest, err := r.Broker.Newest(record.Partition, record.Topic)
	return err == nil && (newest == nil || newest.Type == r.names.vacated)
}

// begin starts to record topics that this node is responsible for and does not
// record yet.
func (r *Recorder) begin(topics []string) {
	for _, topic := range topics {
		record, _ := r.Scheme.Record(topic)
		if record == "" {
			continue
		}
		leader, known := r.leader(record)
		if !known {
			r.again.Store(true)
		}
		if leader != r.NodeID {
			continue
		}
		r.mu.Lock()
		_, runs := r.active[topic]
		r.active[topic] = struct{}{}
		r.mu.Unlock()
		if !runs {
			(&schedule{record: newRecord(r, topic)}).request()
		}
	}
}

// end forgets a finished record. If it does not rest, this node has lost the
// leadership, if only for a moment.
func (r *Recorder) end(topic string, rests bool) {
	r.mu.Lock()
	delete(r.active, topic)
	r.mu.Unlock()
	if !rests {
		r.again.Store(true)
	}
}
