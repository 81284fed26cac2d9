package simulation

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/pushd/pushd/protocol"
)

const (
	stepBytes    = turnoverSegment / 8 // of one batch
	turnSteps    = 60                  // in which the log turns over twice
	deleteEvery  = 5                   // steps
	shortAge     = 16                  // steps
	longerAge    = 50                  // steps
	accounts     = 100                 // topics whose events never expire. A new one replaces each that is deleted
	jobsPercent  = 2                   // of the events go to a stalled reader
	eventFraming = 100                 // bytes, at most, that a log entry or a record and its index add to an event's data
)

// turnoverPlan is what a seed draws. Sizes are to the scale of [turnoverSegment].
type turnoverPlan struct {
	nodes, partitions int
	pace              time.Duration // of the steps
	eventBytes        int
	topics            string // hot, users or answers
	ids               int    // that the partitions remember
	lasting, longer   int    // percent of the events that go to accounts, and that have the longer age
	archiveBytes      int    // in the accounts before the first turn
	deletions         string // none, lone or steady
	removes           string // what a deletion removes: an account, a conversation in one segment, or an event, which it erases
	stalled           readerKind
	idlePartition     bool   // the last one gets a single large event
	fault             string // none, restart or missing follower
	disk              string // unlimited, small or filled
}

func oneOf[T any](chance *rand.Rand, list ...T) T { return list[chance.IntN(len(list))] }

func drawTurnoverPlan(chance *rand.Rand) turnoverPlan {
	p := turnoverPlan{
		nodes:      oneOf(chance, 1, 1, 1, 1, 1, 1, 1, 3),
		partitions: oneOf(chance, 1, 1, 1, 2, 3, 3, 3, 12, 24, 48),
		pace:       time.Second / 2,
		eventBytes: oneOf(chance, 500, 1500, 3000),
		topics:     oneOf(chance, "hot", "users", "users", "answers"),
		ids:        oneOf(chance, 0, 400, 2000),
		deletions:  oneOf(chance, "none", "none", "lone", "steady"),
		fault:      oneOf(chance, "none", "restart"),
		disk:       oneOf(chance, "unlimited", "unlimited", "small", "filled"),
	}
	if chance.IntN(2) == 0 {
		p.lasting, p.longer = oneOf(chance, 0, 1, 10), oneOf(chance, 0, 20)
		p.stalled = oneOf(chance, "", pausedWebhook, abandonedConsumer)
	}
	if p.nodes > 1 {
		p.partitions, p.fault = min(p.partitions, 3), oneOf(chance, "restart", "missing follower")
	}
	if p.deletions != "none" {
		p.archiveBytes = oneOf(chance, 2, 8) * turnoverSegment
	}
	if p.deletions == "steady" && p.nodes == 1 && p.partitions <= 3 { // time is cheap enough for many erasures
		p.pace = 2 * time.Second
	}
	p.idlePartition = p.partitions > 1 && chance.IntN(3) == 0
	p.removes = oneOf(chance, "account", "conversation", "event")
	return p
}

// isMixed reports whether events outlive their neighbours, so that segments need compaction.
func (p turnoverPlan) isMixed() bool {
	return p.lasting+p.longer+p.archiveBytes > 0 || p.stalled != ""
}

// turnoverLoad publishes and deletes according to a plan.
type turnoverLoad struct {
	*finiteCluster
	plan      turnoverPlan
	steps     int
	published int64                // bytes of accepted events, with their framing
	deleted   int                  // the accounts with lower numbers
	removed   []string             // the marks of what each deletion has removed
	victims   []protocol.Published // conversations of one event, spread over the archive
	kept      map[string]uint64    // accepted events, by account
}

func (l *turnoverLoad) prepare() {
	const hotTopics = 10
	l.putPolicy(protocol.Policy{Pattern: "app.**", MaxAge: (shortAge * l.plan.pace).String()})
	l.putPolicy(protocol.Policy{Pattern: "longer.**", MaxAge: (longerAge * l.plan.pace).String()})
	l.putPolicy(protocol.Policy{Pattern: "hot.**", MaxEvents: uint64(2 * turnoverSegment / hotTopics / l.plan.eventBytes)})
	if l.plan.stalled != "" {
		l.putPolicy(protocol.Policy{Pattern: "app.jobs.*", MaxEvents: 10, WhenFull: protocol.WhenFullDrop})
		l.addReader(l.plan.stalled, "jobs")
	}
	if l.plan.idlePartition {
		time.Sleep(2 * time.Second) // so that the event follows the policies in the log
		l.must(l.send([]protocol.Publish{markedEvent(l.topicOf(uint16(l.partitions-1)), turnoverSegment/32)}))
	}
	// The window of ids is at least 100,000 at any scale, so it would grow throughout if every event had one.
	for sent := 0; sent < l.plan.ids; sent += 200 {
		l.must(l.sendEach(200, func() protocol.Publish {
			p := markedEvent(l.busy("app.user.", l.serial%200), 1)
			p.Event.ID = fmt.Sprint(l.serial)
			return p
		}))
	}
	for sent := 0; sent < l.plan.archiveBytes; sent += stepBytes {
		l.must(l.sendEach(stepBytes/l.plan.eventBytes, func() protocol.Publish {
			return markedEvent(l.account(l.serial%accounts), l.plan.eventBytes)
		}))
		l.addVictims()
	}
}

// addVictims stores a batch's share of the events that deletions other than those of accounts remove.
func (l *turnoverLoad) addVictims() {
	if l.plan.removes == "account" {
		return
	}
	for range 1 + 4*turnSteps/deleteEvery*stepBytes/l.plan.archiveBytes {
		p := markedEvent(l.busy("account.chat.", len(l.victims)), 40)
		stored, err := l.node(0).Broker.Publish(l.Context(), &p)
		l.must(err)
		l.published += int64(len(p.Event.Data) + eventFraming)
		l.victims = append(l.victims, stored)
	}
}

// step publishes a batch, and makes a deletion if one is due. It returns the last refusal.
func (l *turnoverLoad) step() error {
	l.steps++
	if l.plan.deletions == "steady" && l.steps%deleteEvery == 0 {
		l.remove()
	}
	return l.sendEach(stepBytes/l.plan.eventBytes, func() protocol.Publish { return markedEvent(l.nextTopic(), l.plan.eventBytes) })
}

func (l *turnoverLoad) nextTopic() string {
	switch n := l.chance.IntN(100); {
	case n < l.plan.lasting:
		return l.account(l.deleted + l.chance.IntN(accounts))
	case n < l.plan.lasting+l.plan.longer:
		return l.busy("longer.", l.serial%50)
	case n >= 100-jobsPercent && l.plan.stalled != "":
		return l.busy("app.jobs.", l.serial%5)
	case l.plan.topics == "hot":
		return l.busy("hot.", l.serial%10)
	case l.plan.topics == "users":
		return l.busy("app.user.", l.serial%200)
	}
	return l.busy("app.answer.", l.steps/2+l.serial%4)
}

func (l *turnoverLoad) account(n int) string { return l.busy("account.", n) }

// busy returns a numbered topic that is not in the idle partition.
func (l *turnoverLoad) busy(prefix string, n int) string {
	name := fmt.Sprint(prefix, n)
	for l.plan.idlePartition && int(l.node(l.up()[0]).Catalog.Current().PartitionOf(name)) == l.partitions-1 {
		name += "x"
	}
	return name
}

// markOf is what the events of a topic begin with.
func markOf(topic string) string { return "<" + topic + ">" }

func markedEvent(topic string, size int) protocol.Publish {
	data := bytes.Repeat([]byte{'x'}, size)
	copy(data, markOf(topic))
	return protocol.Publish{Event: protocol.Event{Topic: topic, Data: data}}
}

func (l *turnoverLoad) sendEach(events int, next func() protocol.Publish) error {
	batch := make([]protocol.Publish, events)
	for i := range batch {
		l.serial++
		batch[i] = next()
	}
	return l.send(batch)
}

// send publishes a batch, and lets a step pass. It returns the last refusal.
func (l *turnoverLoad) send(batch []protocol.Publish) (refusal error) {
	ctx, cancel := context.WithTimeout(l.Context(), time.Minute)
	defer cancel()
	for i, r := range l.node(l.up()[0]).Broker.PublishBatch(ctx, batch) {
		if r.Err != nil {
			refusal = r.Err
			continue
		}
		l.published += int64(len(batch[i].Event.Data) + eventFraming)
		l.kept[batch[i].Event.Topic]++
	}
	time.Sleep(l.plan.pace)
	return refusal
}

// remove makes one deletion of the plan's kind.
func (l *turnoverLoad) remove() {
	if l.plan.removes == "account" {
		l.deleteAccount()
		return
	}
	i := l.chance.IntN(len(l.victims))
	victim, b := l.victims[i], l.node(l.up()[0]).Broker
	l.victims, l.removed = slices.Delete(l.victims, i, i+1), append(l.removed, markOf(victim.Topic))
	if l.plan.removes == "event" {
		l.must(b.EraseEvents(l.Context(), victim.Topic, victim.Epoch, []uint64{victim.Offset}))
	} else {
		l.must(b.DeleteTopic(l.Context(), victim.Topic))
	}
}

func (l *turnoverLoad) deleteAccount() {
	topic := l.account(l.deleted)
	l.removed = append(l.removed, markOf(topic))
	l.deleted++
	err := l.node(l.up()[0]).Broker.DeleteTopic(l.Context(), topic)
	if l.kept[topic] > 0 {
		l.must(err)
	}
}

// retained returns the bytes of all retained events.
func (l *turnoverLoad) retained() (total int64) {
	for after := ""; ; {
		list, err := l.node(l.up()[0]).Broker.Topics(l.Context(), "", after, 1000)
		l.must(err)
		for _, t := range list.Topics {
			total += int64(t.Bytes)
		}
		if list.Next == "" {
			return total
		}
		after = list.Next
	}
}

// unerased returns a file that has a deleted or erased event, "" if there is none.
func (l *turnoverLoad) unerased() string {
	if len(l.removed) == 0 {
		return ""
	}
	for _, path := range filesWith(l.dir, "<account.") {
		text, _ := os.ReadFile(path) // a file that is gone has none
		for _, mark := range l.removed {
			if bytes.Contains(text, []byte(mark)) {
				return path
			}
		}
	}
	return ""
}

// wantAccountsWhole checks that the other accounts have all their events.
func (l *turnoverLoad) wantAccountsWhole() {
	for n := l.deleted; n < l.deleted+accounts; n++ {
		topic := l.account(n)
		info, err := l.node(0).Broker.Topic(l.Context(), topic)
		if info.Events != l.kept[topic] {
			l.Fatalf("WRONG: %s: got %d events and %v, want %d", topic, info.Events, err, l.kept[topic])
		}
	}
}
