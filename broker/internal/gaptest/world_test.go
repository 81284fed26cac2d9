package gaptest

import (
	"context"
	"os"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// tick is the period of a broker's background work.
const tick = 250 * time.Millisecond

// world is a cluster with its clients. An operation that does not apply, such as deleting an unknown topic, does
// nothing, so that any line of a history can be left out.
type world struct {
	*cluster
	t           *testing.T
	dir         string // of all nodes
	subscribers map[string]*subscriber
	published   int
	output      []string // of the current command
}

func (w *world) publish(topics []string) {
	list := make([]protocol.Publish, len(topics))
	for i, topic := range topics {
		w.published++
		list[i].Event = protocol.Event{Topic: topic, Data: []byte(strconv.Itoa(w.published))}
	}
	if len(w.truth.partitions[0].holders) > 0 {
		w.settle(w.leader.Load()) // until then, it counts expired events toward the bound
	}
	for i, result := range w.leader.Load().broker().PublishBatch(context.Background(), list) {
		w.checkPublished(&list[i], result.Err)
	}
	synctest.Wait()
}

func (w *world) delete(topic string) {
	if w.truth.open(topic) != nil {
		must(w.leader.Load().broker().DeleteTopic(context.Background(), topic))
	}
}

// purge logs what a leader logs an hour after a topic has become empty, or a day after its deletion.
func (w *world) purge(topic string) {
	if e, n := w.truth.last(topic), w.leader.Load(); e != nil && !e.purged && e.removed == len(e.events) {
		unused := []command.UnusedTopic{{Name: topic, Epoch: e.numbers[0], LastPosition: e.lastPosition}}
		_, err := n.replicas[e.partition].Propose(context.Background(), command.EncodeForget(n.now().UnixNano(), unused))
		must(err)
	}
}

func (w *world) setPolicy(p protocol.Policy) {
	w.propagate(w.change(catalog.PutPolicy{Policy: p}))
}

func (w *world) propagate(index uint64) {
	must(w.leader.Load().broker().Retention().Propagate(context.Background(), index))
	w.promise()
}

// apply lets a paused follower apply some entries of each log.
func (w *world) apply(n *node, entries int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range n.replicas {
		r.applyUpTo(r.applied + entries)
	}
}

func (w *world) elect(n *node) {
	n.resume()
	w.leader.Store(n)
}

// runAhead fills a follower's disk for one round of background work, in which it copies the leader's removals.
func (w *world) runAhead(n *node) {
	if n.leads() {
		return
	}
	n.pause()
	for _, r := range n.replicas {
		n.broker().Retention().Settle(r.id)
	}
	n.full.Store(true)
	time.Sleep(tick)
	synctest.Wait()
	n.full.Store(false)
	for _, r := range n.replicas {
		w.truth.noteRemovedEarly(r.id, r.serial())
	}
}

func (w *world) restart(n *node) {
	for _, s := range w.subscribers {
		if s.streamOn == n.broker() {
			s.disconnect()
		}
	}
	n.stop()
	n.start()
}

// install gives a follower the leader's snapshots.
func (w *world) install(n *node) {
	for id, r := range n.replicas {
		if !n.leads() {
			r.install(w.leader.Load().replicas[id])
		}
	}
}

// roll ends the active segments, as preparing a split does. Background work can then compact or remove them.
func (w *world) roll() {
	for id := range w.logs {
		_, err := splitter(w.leader.Load(), uint16(id)).Prepare(context.Background())
		must(err)
	}
}

func splitter(n *node, partition uint16) broker.Splitter {
	s, _ := n.broker().Splitter(partition)
	return s
}

// splitTo resumes all followers, which a split requires, and adds partitions.
func (w *world) splitTo(partitions int) {
	if partitions <= len(w.logs) {
		return
	}
	for _, n := range w.storage {
		n.resume()
	}
	w.change(catalog.BeginSplit{Partitions: partitions})
	for len(w.logs) < partitions {
		w.split()
	}
	w.change(catalog.EndSplit{Partitions: partitions})
}

func (w *world) split() {
	ctx, routing, child := context.Background(), w.truth.routing, uint16(len(w.logs))
	parent := routing.Parent(child)
	leader := splitter(w.leader.Load(), parent)
	index, err := leader.Prepare(ctx)
	must(err)
	for _, n := range w.storage {
		must(splitter(n, parent).Sync(ctx, index))
	}
	split, err := leader.Freeze(ctx, routing)
	must(err)
	var children []*replica
	for _, n := range w.storage {
		seed, release, err := splitter(n, parent).Copy(ctx, split)
		must(err)
		saved, err := persist(seed, 0)
		release()
		must(err)
		children = append(children, &replica{node: n, id: child, saved: saved})
	}
	must(leader.Commit(ctx, split))
	w.mu.Lock()
	w.logs = append(w.logs, []entry{{serial: w.truth.serial}})
	for _, r := range children {
		r.node.replicas = append(r.node.replicas, r)
	}
	w.mu.Unlock()
	w.change(split)
	for _, r := range children {
		r.open()
	}
}

// loseQuorum recovers the cluster from what one node has applied. The other storage nodes return with empty disks.
func (w *world) loseQuorum(survivor *node) {
	for _, s := range w.subscribers {
		s.disconnect()
	}
	w.close()
	var last []int
	for id, r := range survivor.replicas {
		w.logs[id], last = w.logs[id][:r.applied+1], append(last, r.serial())
	}
	w.truth = w.truth.truncated(last)
	w.elect(survivor)
	survivor.start()
	w.noteLacking(survivor)
	w.mu.Lock()
	for id := range w.logs {
		w.commit(uint16(id), broker.EncodeLostQuorum(survivor.now().UnixNano()))
	}
	w.mu.Unlock()
	survivor.resume()
	for _, n := range w.nodes {
		if n != survivor {
			w.replace(n)
		}
	}
	w.propagate(uint64(len(w.changes)))
}

// noteLacking records the events that a survivor has removed ahead of its log. They stay removed, although the entries that
// made them due are lost.
func (w *world) noteLacking(survivor *node) {
	for topic := range w.truth.epochs {
		e := w.truth.last(topic)
		for _, gone := range e.events[:len(e.events)-survivor.retains(e)] {
			if gone.due == never && w.truth.rounded[gone.id] {
				w.truth.lacking[gone.id] = w.truth.serial
			}
		}
	}
}

// replace starts a stopped node with an empty disk.
func (w *world) replace(n *node) {
	must(os.RemoveAll(n.dir))
	replicas := n.replicas
	n.replicas = nil
	n.resume()
	n.start()
	for id := range replicas {
		r := &replica{node: n, id: uint16(id), partition: n.broker().Partition(uint16(id))}
		r.install(w.leader.Load().replicas[id])
		r.current.Store(true)
		n.replicas = append(n.replicas, r)
		n.broker().OpenPartition(r.id, r)
	}
}

// watch has the edge node's feeds carry some topics, for a live subscriber that never reads.
func (w *world) watch(selectors []protocol.Selector) {
	s, err := w.edge.broker().Subscribe(selectors, wire.Start{Kind: wire.StartLatest}, broker.SubscribeOptions{})
	must(err)
	_, err = s.Poll(context.Background(), 1)
	must(err)
	s.Arm(func() {})
}

func (w *world) subscribe(name, start string, selectors []protocol.Selector, options []string) {
	if old := w.subscribers[name]; old != nil {
		old.disconnect()
	}
	o := broker.SubscribeOptions{OnGapError: slices.Contains(options, "on-gap=error"), Deletions: slices.Contains(options, "deletions=1")}
	w.subscribers[name] = &subscriber{
		oracle: oracle{cluster: w.cluster, ledgers: map[string]*ledger{}, warned: map[string]int{}, notices: o.Deletions},
		world:  w, options: o, selectors: selectors, changed: true, after: start,
	}
}

// heal resumes all nodes.
func (w *world) heal() {
	for _, n := range w.nodes {
		n.resume()
	}
	synctest.Wait()
}
