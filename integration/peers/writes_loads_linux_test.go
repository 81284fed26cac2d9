package peers

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/protocol/client"
)

// keptAs is the retention of the topics whose first token is prefix.
type keptAs struct {
	prefix string
	age    time.Duration
	events int // per topic
}

const shortAge = 40 * time.Second

var (
	lasting  = keptAs{"lasting", 24 * time.Hour, 10_000}
	accounts = keptAs{"accounts", 24 * time.Hour, 10_000}
)

// writeLoad is a steady load whose files turn over.
type writeLoad struct {
	name, title string
	size, rate  int // bytes of a payload; events per second
	kept        []keptAs
	topic       func(n int) string // of the nth event
}

// Two hundred answers are written at a time, in 300 chunks each, and about 1% of the events last.
const openAnswers, answerChunks, lastingEvery = 200, 300, 101

var (
	largeEvents = writeLoad{
		"large", "10 topics, 32 kB", 32_000, 200,
		[]keptAs{{"large", 24 * time.Hour, 1000}},
		func(n int) string { return fmt.Sprint("large.", n%10) },
	}
	topicPerUser = writeLoad{
		"users", "100,000 topics, 200 B", 200, 10_000,
		[]keptAs{{"users", shortAge, 10_000}},
		func(n int) string { return fmt.Sprint("users.", n%100_000) },
	}
	topicPerAnswer = writeLoad{
		"answers", "a topic per answer, 100 B", 100, 10_000,
		[]keptAs{{"answers", shortAge, 10_000}, lasting},
		func(n int) string {
			if n%lastingEvery == 0 {
				return fmt.Sprint("lasting.", n%1000)
			}
			return fmt.Sprint("answers.", n/(openAnswers*answerChunks)*openAnswers+n%openAnswers)
		},
	}
	storedAccounts = writeLoad{
		"deletions", "1 GB stored, a topic deleted every 10 s", 8000, 2000,
		[]keptAs{accounts},
		func(n int) string { return fmt.Sprint("accounts.", n%1000) },
	}
)

// batchesPerSecond is fixed, since each sync writes a page at least.
const batchesPerSecond = 20

// batch returns the events from number first on that are due in one tick. A payload begins with its number.
func (l writeLoad) batch(first int) []client.Event {
	events := make([]client.Event, l.rate/batchesPerSecond)
	for i := range events {
		data := bytes.Repeat([]byte{' '}, l.size)
		_ = fmt.Append(data[:0], first+i)
		events[i] = client.Event{Topic: l.topic(first + i), ID: rand.Text()[:22], Data: data, ContentType: "text/plain"}
	}
	return events
}

// run publishes until stop reports true, and counts the acknowledged events.
func (l writeLoad) run(ctx context.Context, to eventStore, stored *atomic.Int64, stop func() bool) error {
	tick := time.NewTicker(time.Second / batchesPerSecond)
	defer tick.Stop()
	for ; !stop(); <-tick.C {
		events := l.batch(int(stored.Load()))
		err := to.publish(ctx, events)
		if err != nil {
			return err
		}
		stored.Add(int64(len(events)))
	}
	return nil
}

// deleteAccounts deletes another topic of storedAccounts every 10 seconds, until stop reports true.
func deleteAccounts(ctx context.Context, from eventStore, stop func() bool) error {
	for n := 0; !stop(); n++ {
		err := from.remove(ctx, storedAccounts.topic(n))
		if err != nil {
			return err
		}
		<-time.After(10 * time.Second)
	}
	return nil
}
