package simulation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/integration/nemesis"
	"github.com/pushd/pushd/integration/oracle"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

const (
	bulkTopic  = "bulk"  // gets many events at once
	shortTopic = "short" // keeps shortKept events
	casTopic   = "cas"   // is published to with an expected offset
	probeTopic = "probe"
	shortKept  = 50
	shortBatch = 10
	webhookAt  = "10.0.0.200:80"
	mostAgain  = 2 * 72 // events that a webhook may repeat when two leaders are lost one after the other
)

var (
	allTopics = []string{simTopic, bulkTopic, shortTopic, casTopic, probeTopic}
	keptOf    = map[string]uint64{shortTopic: shortKept}
)

// work publishes, reads and watches until stopWork.
func (s *sim) work(seed uint64) {
	s.Helper()
	for _, p := range []protocol.Policy{{Pattern: shortTopic, MaxEvents: shortKept}, {Pattern: bulkTopic, MaxEvents: 1 << 20}} {
		if err := s.node(0).Policies.Put(s.Context(), p); err != nil {
			s.Fatal(err)
		}
	}
	s.makeWebhook()
	s.working.Go(func() { s.publish(newChance(seed, 2)) })
	s.working.Go(func() { s.publishMany(newChance(seed, 3)) })
	for client := range 3 {
		s.working.Go(func() { s.compareAndSet(newChance(seed, 10+uint64(client)), client) })
	}
	s.working.Go(func() { s.follow(newChance(seed, 4), allTopics, 20*s.pace*time.Millisecond) })
	s.working.Go(func() { s.follow(newChance(seed, 5), []string{shortTopic}, 5*time.Second) })
	s.working.Go(s.watch)
}

// makeWebhook sends the events of simTopic to the endpoint, in order.
func (s *sim) makeWebhook() {
	s.Helper()
	s.listen()
	hook := protocol.WebhookSpec{URL: "http://" + webhookAt + "/", Topics: []string{simTopic}, Ordering: "ordered"}
	if _, err := s.node(0).Webhooks.Create(s.Context(), hook); err != nil {
		s.Fatal(err)
	}
}

// tick waits, and is false once the work is to stop.
func (s *sim) tick(d time.Duration) bool {
	select {
	case <-s.stop:
		return false
	case <-time.After(d):
		return true
	}
}

func (s *sim) stopWork() {
	close(s.stop)
	for i := range s.machines {
		s.Thaw(i)
	}
	s.working.Wait()
}

// wrong reports what an oracle says.
func (s *sim) wrong(err error) {
	if err != nil {
		s.Note("WRONG: %v", err)
		s.Error(err)
	}
}

func newEvent(topic, id string) protocol.Publish {
	return protocol.Publish{Event: protocol.Event{Topic: topic, ID: id, Data: []byte(id)}}
}

// publishBatch publishes at a node, and returns what was not acknowledged.
func (s *sim) publishBatch(n *simNode, patience time.Duration, list []protocol.Publish) (left []protocol.Publish) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for i, r := range n.Broker.PublishBatch(ctx, list) {
		if r.Err != nil {
			left = append(left, list[i])
			continue
		}
		s.wrong(s.ledger.Acknowledged(oracle.Event{Topic: list[i].Event.Topic, ID: list[i].Event.ID, Offset: r.Offset}))
	}
	s.Acknowledged(len(list) - len(left))
	return left
}

func (s *sim) publishAt(i int, topic, id string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	_, err := s.node(i).Broker.Publish(ctx, &protocol.Publish{Event: protocol.Event{Topic: topic, ID: id, Data: []byte(id)}})
	return err
}

// publish publishes events one after the other at nodes chosen by chance, each
// again by its id until it is acknowledged.
func (s *sim) publish(chance *rand.Rand) {
	s.keepPublishing(chance, 40*time.Millisecond, func(n int) []protocol.Publish { return []protocol.Publish{newEvent(simTopic, fmt.Sprint("e", n))} })
}

// publishMany does the same with many events at a time, of two topics.
func (s *sim) publishMany(chance *rand.Rand) {
	s.keepPublishing(chance, 300*time.Millisecond, func(n int) (list []protocol.Publish) {
		for i := range s.bulk {
			list = append(list, newEvent(bulkTopic, fmt.Sprint("b", n*s.bulk+i)))
		}
		for i := range shortBatch {
			list = append(list, newEvent(shortTopic, fmt.Sprint("s", n*shortBatch+i)))
		}
		return list
	})
}

func (s *sim) keepPublishing(chance *rand.Rand, pause time.Duration, batch func(n int) []protocol.Publish) {
	for next := 0; ; next++ {
		for left := batch(next); len(left) > 0; {
			if !s.tick(pause * s.pace) {
				return
			}
			if n := s.node(chance.IntN(simMachines)); n != nil {
				left = s.publishBatch(n, 3*time.Second, left)
			}
		}
	}
}

// compareAndSet publishes events that must come right after the last one it knows of. Half of them have an id.
func (s *sim) compareAndSet(chance *rand.Rand, client int) {
	var last uint64
	for next := 0; s.tick(s.pace * time.Duration(chance.Int64N(int64(300*time.Millisecond)))); next++ {
		n := s.node(chance.IntN(simMachines))
		if n == nil {
			continue
		}
		id := fmt.Sprintf("c%d-%d", client, next)
		p := newEvent(casTopic, id)
		if p.IfMatch = new(last); chance.IntN(2) == 0 {
			p.Event.ID = ""
		}
		end := s.register.Begin(client, id, last)
		ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
		r, err := n.Broker.Publish(ctx, &p)
		cancel()
		e, _ := errors.AsType[*protocol.Error](err)
		switch {
		case err == nil:
			last = r.Offset
			end(oracle.Stored, last)
			s.Acknowledged(1)
			s.wrong(s.ledger.Acknowledged(oracle.Event{Topic: casTopic, ID: id, Offset: last}))
		case e.Code == protocol.OffsetMismatch && e.Expected != nil:
			last = *e.Expected
			end(oracle.Mismatch, last)
		case e.Code == protocol.NoLeader || e.Code == protocol.Overloaded || e.Code == protocol.DiskFull:
			end(oracle.Refused, 0)
		default:
			end(oracle.Unknown, 0)
		}
	}
}

// follow reads all the while, and goes on with its cursor at another node every
// now and then.
func (s *sim) follow(chance *rand.Rand, topics []string, pause time.Duration) {
	after := wire.Start{Kind: wire.StartEarliest}
	reader := oracle.Reader{Ledger: s.ledger, Kept: keptOf, Batch: shortBatch}
	for s.tick(pause) {
		n := s.node(chance.IntN(simMachines))
		if n == nil {
			continue
		}
		sub, err := n.subscribe(after, topics)
		if err != nil {
			continue // it has no catalog yet
		}
		for range chance.IntN(20) {
			ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
			b, err := sub.Next(ctx, 100)
			cancel()
			if err != nil && ctx.Err() == nil {
				break
			}
			for _, item := range b.Items {
				if item.Gap != nil {
					err = reader.Gap(item.Gap.Topic, item.Gap.From, item.Gap.To)
				} else {
					err = reader.Event(eventOf(item.Event))
				}
				if s.wrong(err); err != nil {
					return
				}
				after = wire.Start{Kind: wire.StartCursor, Cursor: item.Cursor}
			}
		}
		sub.Close()
	}
}

func eventOf(r *broker.Record) oracle.Event {
	return oracle.Event{Topic: r.Topic, ID: string(r.Data), Offset: r.Offset}
}

func (n *simNode) subscribe(after wire.Start, topics []string) (*broker.Subscription, error) {
	selectors, err := protocol.ParseSelectors(topics)
	if err != nil {
		return nil, err
	}
	return n.Broker.Subscribe(selectors, after, broker.SubscribeOptions{})
}

// endpoint is where the webhook goes.
type endpoint struct {
	oracle.Endpoint
	server http.Server
}

func (p *endpoint) close() { _ = p.server.Close() }

// listen runs the endpoint, which refuses one request in fifty.
func (s *sim) listen() {
	chance := newChance(uint64(s.frail), 6)
	s.endpoint.MostAgain = mostAgain
	s.serveWebhooks(func(w http.ResponseWriter, r *http.Request) {
		offset, err := strconv.ParseUint(r.Header.Get("Pushd-Offset"), 10, 64)
		if err != nil {
			s.wrong(fmt.Errorf("a webhook's request has no offset: %v", r.Header))
		}
		if chance.IntN(50) == 0 { // one request at a time: the webhook is ordered, and has one topic
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		s.wrong(s.endpoint.Request(r.Header.Get("Pushd-Topic"), offset))
	})
}

// serveWebhooks answers the requests to webhookAt.
func (s *sim) serveWebhooks(handle http.HandlerFunc) {
	l, err := s.net.Listen(webhookAt)
	if err != nil {
		s.Fatal(err)
	}
	s.endpoint.server.Handler = handle
	go func() { _ = s.endpoint.server.Serve(l) }() // until the history ends
}

// measure publishes at a node that a fault does not strike. end notes and returns the longest wait for an acknowledgement.
func (s *sim) measure(f nemesis.Fault, struck, other int) (end func() time.Duration) {
	at := s.up()[0]
	for _, i := range s.up() {
		if i != struck && (!f.Pair || i != other) {
			at = i
		}
	}
	done, ended := make(chan struct{}), make(chan struct{})
	var longest time.Duration
	go func() {
		defer close(ended)
		for {
			began := time.Now()
			for left := []protocol.Publish{newEvent(probeTopic, fmt.Sprint(f.Name, " at ", began.UnixNano()))}; len(left) > 0; time.Sleep(time.Millisecond) {
				n := s.node(at)
				if n == nil {
					return // it was told to leave before
				}
				left = s.publishBatch(n, time.Minute, left)
			}
			longest = max(longest, time.Since(began))
			select {
			case <-done:
				return
			case <-time.After(100 * time.Millisecond):
			}
		}
	}()
	return func() time.Duration {
		close(done)
		<-ended
		s.waits.Add(f.Name, longest)
		if longest > time.Second {
			s.Note("%s waited for %v for an acknowledgement", s.name(at), longest)
		}
		return longest
	}
}
