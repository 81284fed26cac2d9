package broker

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/internal/copies"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/internode"
	"github.com/pushd/pushd/protocol/retention"
)

// letterOf returns a dead letter with the headers that name its original.
func letterOf(topic string, of protocol.Published, data string) protocol.Publish {
	return protocol.Publish{Event: protocol.Event{Topic: topic, Data: []byte(data), Headers: []protocol.Header{
		{Name: "pushd-dead-epoch", Value: fmt.Sprint(of.Epoch)},
		{Name: "pushd-dead-offset", Value: fmt.Sprint(of.Offset)},
		{Name: "pushd-dead-topic", Value: of.Topic},
	}}}
}

func (f *fixture) bury(topic string, of protocol.Published, data string) protocol.Published {
	f.t.Helper()
	letter, err := f.try(letterOf(topic, of, data))
	f.check(err)
	return letter
}

func (f *fixture) eraseOne(e protocol.Published) error {
	return f.EraseEvents(context.Background(), e.Topic, e.Epoch, []uint64{e.Offset})
}

func (f *fixture) wantCopies(topic string, want ...string) {
	f.t.Helper()
	f.want(f.subscribe("earliest", topic), want...)
}

// deadTopicBeside returns a topic of dead letters in another partition than a topic's.
func (f *fixture) deadTopicBeside(topic string) (dead string, log *memoryLog) {
	partitionOf := f.catalog.Load().PartitionOf
	for i := 0; dead == "" || partitionOf(dead) == partitionOf(topic); i++ {
		dead = fmt.Sprint(protocol.WebhookDeadPrefix, i)
	}
	return dead, f.logs[partitionOf(dead)]
}

func (f *fixture) upgrade() *fixture {
	c := *f.catalog.Load()
	c.Protocol = internode.Protocol
	f.SetCatalog(&c)
	return f
}

func (f *fixture) wantPostponed(want bool) {
	f.t.Helper()
	hasSome := func(l *memoryLog) bool { return len(l.partition.List("", retention.RemovalsPrefix, "", 1)) > 0 }
	if got := slices.ContainsFunc(f.logs, hasSome); got != want {
		f.t.Errorf("postponed sweeps: got %v, want %v", got, want)
	}
}

func TestARemovalAtAnEdgeNodeErasesExactlyItsCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const dead, second, third = "$consumer.dead.a", "$webhook.dead.b", "$webhook.dead.c"
		f := newFixture(t, 4).upgrade()
		edge, _ := newEdge(t, f)
		first := f.publish("a", "a1")
		f.bury(third, f.bury(second, f.bury(dead, first, "a1"), "a1"), "a1")
		f.bury(second, f.bury(dead, f.publish("a", "a2"), "a2"), "a2")
		f.bury(dead, f.publish("b", "b1"), "b1")

		f.check(edge.eraseOne(first))
		f.wantCopies(dead, "{}", "a2", "b1")
		f.wantCopies(second, "{}", "a2")
		f.wantCopies(third, "{}")
		f.check(edge.DeleteTopic(t.Context(), "a"))
		f.wantCopies(dead, "{}", "{}", "b1")
		f.wantCopies(second, "{}", "{}")
		f.wantPostponed(false)
		if got := edge.Memory().Account().Firm; got != 0 {
			t.Errorf("the edge node holds %d bytes, want none", got)
		}
	})
}

func TestConcurrentDeletionsEraseTheirOwnCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const dead, topics = "$consumer.dead.a", 2 * sweepsAtOnce
		f := newFixture(t, 2).upgrade()
		edge, _ := newEdge(t, f)
		for i := range topics {
			if e := f.publish(fmt.Sprint("job.", i), "job"); i%200 == 0 {
				f.bury(dead, e, "job")
			}
		}
		var deleting sync.WaitGroup
		for i := 1; i < topics; i++ {
			deleting.Go(func() { f.check(edge.DeleteTopic(t.Context(), fmt.Sprint("job.", i))) })
		}
		deleting.Wait()
		f.wantCopies(dead, "job", "{}", "{}")
	})
}

func TestCopiesOutliveAPurgedTopicUntilTheirOwnOriginalIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const dead = "$consumer.dead.a"
		f := newFixture(t, 2, protocol.Policy{Pattern: "job.*", MaxAge: "1m"})
		var old []protocol.Published
		for _, name := range []string{"reused", "erased", "deleted", "expired"} {
			old = append(old, f.publish("job."+name, name))
			f.bury(dead, old[len(old)-1], name)
		}
		time.Sleep(70 * time.Minute)
		again := f.publish("job.reused", "again")
		f.bury(dead, again, "again")
		f.check(f.eraseOne(again))
		erasure, deletion := f.eraseOne(old[1]), f.DeleteTopic(t.Context(), "job.deleted")
		if protocol.CodeOf(erasure) != protocol.NoSuchTopic || !strings.Contains(erasure.Error(), "only the dead letters") || protocol.CodeOf(deletion) != protocol.NoSuchTopic {
			t.Errorf("got %v and %v, want no_such_topic, and that the erasure names its effect", erasure, deletion)
		}
		time.Sleep(time.Minute)
		f.wantCopies(dead, "reused", "{}", "{}", "expired", "{}")
		f.check(f.eraseOne(old[0]))
		f.wantCopies(dead, "{}", "{}", "{}", "expired", "{}")
	})
}

func TestARemovalSucceedsWhileThePartitionOfItsCopiesIsUnavailable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 2).upgrade()
		dead, log := f.deadTopicBeside("a")
		f.bury(dead, f.publish("a", "old"), "old")
		time.Sleep(time.Hour)
		log.down.Store(true)
		began := time.Now()
		f.check(f.DeleteTopic(t.Context(), "a"))
		if took := time.Since(began); took >= time.Second {
			t.Errorf("the deletion took %v, want less than a second", took)
		}
		again := f.publish("a", "new")
		for range retention.DefaultEvents { // which must not displace the first
			f.check(f.postponeSweep(t.Context(), copies.Originals{Topic: "a", Epoch: again.Epoch, Offsets: []uint64{2}}))
		}
		time.Sleep(10 * time.Second)
		f.wantPostponed(true)
		log.down.Store(false)
		f.bury(dead, again, "new")
		time.Sleep(3 * copiesPeriod)
		f.wantCopies(dead, "{}", "new")
		f.wantPostponed(false)
	})
}

func TestDuringAnUpgradeANodeWithoutTheCopiesPostponesTheirErasure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 2)
		edge, _ := newEdge(t, f)
		e := f.publish("a", "secret")
		f.bury("$consumer.dead.a", e, "secret")
		time.Sleep(time.Minute)
		f.check(edge.eraseOne(e))
		f.wantPostponed(true)
		time.Sleep(2 * copiesPeriod)
		f.wantCopies("$consumer.dead.a", "{}")
	})
}

func TestACopyThatIsStoredAfterTheRemovalIsErased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const dead = "$consumer.dead.a"
		f := newFixture(t, 2)
		erased, kept, deleted := f.publish("a", "erased"), f.publish("a", "kept"), f.publish("b", "deleted")
		f.check(f.eraseOne(erased))
		f.check(f.DeleteTopic(t.Context(), "b"))
		for _, e := range []protocol.Published{erased, kept, deleted, f.publish("b", "new")} {
			f.bury(dead, e, "copy")
		}
		time.Sleep(2 * copiesPeriod)
		f.wantCopies(dead, "{}", "copy", "{}", "copy")
	})
}

// buryMany stores dead letters whose originals, which it does not store, are spread over some topics.
func (f *fixture) buryMany(dead string, count, topics, size int) {
	data := strings.Repeat("x", size)
	for from := 0; from < count; from += 500 {
		var list []protocol.Publish
		for i := from; i < min(from+500, count); i++ {
			list = append(list, letterOf(dead, protocol.Published{Topic: fmt.Sprint("job.", i%topics), Epoch: 1, Offset: uint64(i/topics + 1)}, data))
		}
		for _, r := range f.PublishBatch(context.Background(), list) {
			f.check(r.Err)
		}
		for _, l := range f.logs {
			l.mu.Lock()
			clear(l.entries)
			l.mu.Unlock()
		}
	}
}

func TestADeletionErasesManyPagesOfCopiesAndTheirIndexIsAccounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const dead, count = "$consumer.dead.a", 10_000
		f := newFixture(t, 1)
		f.buryMany(dead, count, 4, 1)
		time.Sleep(2 * copiesPeriod)
		p := f.logs[0].partition
		if index, firm := p.Copies().Bytes(), f.Memory().Account().Firm; index < 8*count || index > 10*count || firm < index {
			t.Errorf("got an index of %d bytes in an account of %d, want about 8 per copy", index, firm)
		}
		_ = f.DeleteTopic(t.Context(), "job.1") // it does not exist
		got := p.ErasedOffsets(dead)
		if len(got) != count/4 || slices.ContainsFunc(got, func(offset uint64) bool { return offset%4 != 2 }) {
			t.Errorf("got %d erased copies, want exactly the %d of the topic", len(got), count/4)
		}
		f.check(f.DeleteTopic(t.Context(), dead))
		time.Sleep(2 * prunePeriod)
		if got := p.Copies().Bytes(); got != 0 {
			t.Errorf("got an index of %d bytes without copies", got)
		}
	})
}

// BenchmarkRemovalsBeside1GiBOfDeadLetters needs -benchtime 1x. Its logs are in memory, so it measures the work on copies
// without replication.
func BenchmarkRemovalsBeside1GiBOfDeadLetters(b *testing.B) {
	const dead, letters, topics, deleted = "$consumer.dead.a", 1_000_000, 100_000, 10_000
	f := newManualNode(b, Options{Self: "self"}).lead(3) // so that no keeper builds the index
	f.spawn(f.reclaim)
	timed := func(unit string, per time.Duration, run func()) {
		began := time.Now()
		run()
		b.ReportMetric(float64(time.Since(began))/float64(per), unit)
	}
	deleteAll := func(prefix string) func() {
		return func() {
			for i := range deleted {
				_ = f.DeleteTopic(b.Context(), fmt.Sprint(prefix, i)) // it does not exist
			}
		}
	}
	timed("µs/deletion-without-letters", deleted*time.Microsecond, deleteAll("other."))
	f.buryMany(dead, letters, topics, 920)
	p := f.logs[f.catalog.Load().PartitionOf(dead)].partition
	size, _ := p.Size()
	b.ReportMetric(float64(size>>20), "MiB-of-letters")
	erase := func() { _ = f.eraseOne(protocol.Published{Topic: "job.0", Epoch: 1, Offset: 1}) } // its topic does not exist
	timed("ms/erasure-without-index", time.Millisecond, erase)
	timed("ms/rest-of-index", time.Millisecond, func() { f.check((&sweep{broker: f.Broker}).run(b.Context(), []copies.Originals{{Topic: "none"}})) })
	b.ReportMetric(float64(p.Copies().Bytes())/(1<<20), "MiB-of-index")
	timed("µs/erasure", time.Microsecond, erase)
	timed("µs/deletion-beside-letters", deleted*time.Microsecond, deleteAll("other."))
	timed("µs/deletion-with-10-letters", deleted*time.Microsecond, deleteAll("job."))
	if got := len(p.ErasedOffsets(dead)); got != deleted*letters/topics {
		b.Errorf("got %d erased dead letters, want %d", got, deleted*letters/topics)
	}
}
