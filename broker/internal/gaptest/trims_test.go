package gaptest

import (
	"fmt"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/broker/internal/space"
	"github.com/pushd/pushd/protocol"
)

// promises is what the script knows, whatever the logs say.
type promises struct {
	readers   readers // those that the cluster has confirmed
	shortDisk bool
	broken    *violation // the first; background work commits entries too, and cannot end the script
}

func (p *promises) report(kind string, e *event, what string) {
	if p.broken == nil {
		p.broken = &violation{kind, fmt.Sprintf("offset %d of %s %s", e.offset, e.epoch.topic, what)}
	}
}

// readers has the selectors of webhooks and consumers, by id.
type readers map[string][]protocol.Selector

// of returns the ids of a topic's readers.
func (r readers) of(topic string) (ids []string) {
	for id, list := range r {
		if slices.ContainsFunc(list, func(s protocol.Selector) bool { return s.Match(topic) }) {
			ids = append(ids, id)
		}
	}
	return ids
}

// refusing returns the ids of the readers for which a full topic refuses publishes.
func (r readers) refusing(topic string) []string {
	isNarrow := func(s protocol.Selector) bool { return s.Match(topic) && s.String()[0] != '*' }
	return slices.DeleteFunc(r.of(topic), func(id string) bool { return isWebhook(id) || !slices.ContainsFunc(r[id], isNarrow) })
}

func isWebhook(nameOrID string) bool { return strings.HasPrefix(nameOrID, "w") }

// promise records the catalog's readers, which all partitions have had time to log.
func (w *world) promise() {
	w.truth.readers = readers{}
	for _, hook := range w.storage[0].machine.Current().Webhooks {
		w.truth.readers[hook.ID] = selectors(hook.Spec.Topics)
	}
}

// isNeeded reports whether an epoch's oldest event has to stay for one of some readers.
func (t *truth) isNeeded(e *epoch, r readers) bool {
	p, ids := &t.partitions[e.partition], r.of(e.topic)
	if policy, _ := p.policies.Policy(e.topic); e.isLarge() && policy.WhenFull != protocol.WhenFullReject {
		return false
	}
	if t.shortDisk {
		ids = r.refusing(e.topic)
	}
	return p.isOwed(e.events[e.removed], ids)
}

func (e *epoch) isLarge() bool { return uint64(len(e.events)-e.removed) > e.limits.Events }

func (e *epoch) isOldAt(logTime int64) bool {
	return e.events[e.removed].time+int64(e.limits.Age) < logTime
}

// removeByLimit makes an epoch's oldest event due.
func (t *truth) removeByLimit(e *epoch) {
	if t.isNeeded(e, t.readers) {
		t.report("unfinished", e.events[e.removed], "is removed before it is finished")
	}
	t.remove(e)
}

func (t *truth) remove(e *epoch) {
	e.events[e.removed].due = t.serial
	e.removed++
}

// trim applies a trim, and checks the leader's decision.
func (t *truth) trim(partition uint16, c *command.Trim) {
	p := &t.partitions[partition]
	if !p.active || p.sequence != c.Sequence {
		return
	}
	for _, topic := range c.Topics {
		e := t.open(topic.Name)
		for e != nil && e.partition == partition && e.removed < len(e.events) && e.events[e.removed].position <= topic.UpTo {
			if !e.isLarge() && !e.isOldAt(p.time) {
				t.report("retained", e.events[e.removed], "is trimmed within its limits")
			}
			t.removeByLimit(e)
		}
	}
	p.time++
}

// awaitTrims requires the leader to remove what it may, without a publish.
func (w *world) awaitTrims() {
	before := slices.Clone(w.truth.partitions)
	if w.truth.shortDisk {
		w.pass(space.ShortGrace)
	}
	w.pass(2 * tick)
	for id, p := range before {
		w.truth.each(uint16(id), func(e *epoch) {
			if p.active && e.removed < len(e.events) && (e.isLarge() || e.isOldAt(p.time)) && !w.truth.isNeeded(e, p.holders) {
				w.truth.report("untrimmed", e.events[e.removed], "stays beyond its limits, and no reader needs it")
			}
		})
	}
}

// pass lets background work run.
func (w *world) pass(d time.Duration) {
	w.mu.Lock() // orders the caller's use of the truth before that work
	timer := time.After(d)
	w.mu.Unlock()
	<-timer
	synctest.Wait()
}

// setDisk changes the free space of all nodes, and waits until they have measured it.
func (w *world) setDisk(short bool) {
	w.short.Store(short)
	w.truth.shortDisk = short
	w.pass(tick)
}

// stopFor stops all nodes, and starts them some time later.
func (w *world) stopFor(d time.Duration) {
	for _, s := range w.subscribers {
		s.disconnect()
	}
	w.close()
	w.aged.Add(int64(d))
	for _, n := range w.storage {
		n.start()
	}
	w.edge.start()
}

// withWebhooks begins a history with webhooks and consumers, and returns its further commands.
func (g *generator) withWebhooks() []func() {
	deck := g.withConsumers()
	g.readers, g.patterns = append(g.readers, "w1", "w1"), append(g.patterns, "**", "a.**")
	g.consumer()
	for _, c := range []choice{
		{30, g.removal(func() { g.work(); g.add("wait 250ms") })},
		{6, g.removal(func() { g.add("disk", g.pick("short", "ample")) })},
		{4, g.removal(g.stop)},
		{4, g.inheritBacklog},
		{2, g.removal(func() { g.add("delete-consumer w1") })},
		{4, func() { g.work(); g.add("compare") }},
	} {
		deck = append(deck, slices.Repeat([]func(){c.draw}, c.weight)...)
	}
	return deck
}

// inheritBacklog has the readers catch up under a leader that knows their backlog only from a snapshot.
func (g *generator) inheritBacklog() {
	heir, topic := g.storage(), g.topic()
	if g.idle {
		return
	}
	g.add("consumer w1", topic)
	g.add("policy", topic, "max-events=9 when-full=reject")
	g.add("publish", topic, "x4")
	g.add("policy", topic, "max-events=2 when-full=reject")
	for _, command := range []string{"install", "restart", "elect"} {
		g.add(command, heir)
	}
	for _, reader := range g.readers {
		g.add("work", reader)
	}
	g.add("compare")
}

func (g *generator) stop() {
	g.add("stop", g.pick("25h", "60h", "100h", "400h"))
	g.add("watch", allSelectors...)
	g.maybe(2, "wait 500ms")
}
