package fanout

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/brokertest"
	"github.com/pushd/pushd/edge/internal/edgetest"
	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// instantLog commits each entry immediately.
type instantLog struct {
	brokertest.SoleLog
	partition *broker.Partition
	index     uint64
}

func (l *instantLog) Propose(_ context.Context, entry []byte) (any, error) {
	l.index++
	return l.partition.Apply(l.index, entry), nil
}

// diskRig is a rig with a real broker, whose readers call the hooks.
type diskRig struct {
	*rig
	broker *broker.Broker
	cached func(really bool) bool
	pulled func(broker.Batch)
}

type hookedReader struct {
	Reader
	rig *diskRig
}

func (r hookedReader) Unwrap() Reader { return r.Reader }
func (r hookedReader) Cached() bool   { return r.rig.cached(r.Reader.Cached()) }
func (hookedReader) Alone() bool      { return false }

func (r hookedReader) Pull(limit int) (broker.Batch, error) {
	b, err := r.Reader.Pull(limit)
	r.rig.pulled(b)
	return b, err
}

// withBroker runs a test once with a shared and once with an own reader of the topic a.
func withBroker(t *testing.T, test func(*diskRig, *subscriber)) {
	for _, terms := range []Terms{{}, {OnGapError: true}} {
		synctest.Test(t, func(t *testing.T) {
			c := edgetest.NewCatalog(t)
			c.Create("self", 1)
			b := broker.New(broker.Options{Self: "self", Dir: t.TempDir(), TailBytes: 256 << 10, Catalog: c.View})
			defer b.Close()
			b.OpenPartition(0, &instantLog{partition: b.Partition(0)})
			h := &diskRig{rig: newRig(t), broker: b, cached: func(really bool) bool { return really }, pulled: func(broker.Batch) {}}
			h.fanout.source = func(list []protocol.Selector, start wire.Start, o broker.SubscribeOptions) (Reader, error) {
				r, err := b.Subscribe(list, start, o)
				return hookedReader{r, h}, err
			}
			s := h.subscribe("a", terms)
			h.Settle()
			test(h, s)
			if s.sub.Close(); h.charged() != 0 {
				t.Errorf("got %d bytes charged, want 0", h.charged())
			}
		})
	}
}

// charged closes all connections and returns what is still charged.
func (h *rig) charged() int64 {
	h.EachConn((*loop.Conn).Close)
	used, _ := h.Budget.Node.Usage()
	return used
}

func (h *diskRig) publish(topic, text string, ack protocol.Ack) {
	p := protocol.Publish{Event: protocol.Event{Topic: topic, ContentType: "text/plain", Data: []byte(text)}, Ack: ack}
	if err := h.broker.PublishBatch(h.t.Context(), []protocol.Publish{p})[0].Err; err != nil {
		h.t.Fatal(err)
	}
}

func TestAnEventThatLeavesMemoryAfterCachedIsReadByAJob(t *testing.T) {
	withBroker(t, func(h *diskRig, s *subscriber) {
		onLoop, evictions := false, 8
		h.cached = func(really bool) bool {
			for onLoop = really; evictions > 0; evictions-- {
				h.publish("other", strings.Repeat("x", 100<<10), protocol.AckQuorum)
			}
			return really
		}
		h.pulled = func(b broker.Batch) {
			if onLoop && len(b.Items) > 0 {
				h.t.Error("the loop has read the event from disk")
			}
		}
		h.publish("a", "old", protocol.AckQuorum)
		h.Settle()
		h.want(s, "old")
	})
}

func TestARestartDuringADiskReadKeepsEphemeralEvents(t *testing.T) {
	withBroker(t, func(h *diskRig, s *subscriber) {
		disk, cached := make(chan struct{}), false
		h.cached, h.pulled = func(bool) bool { return cached }, func(broker.Batch) { <-disk }
		h.publish("a", "pulled", protocol.AckNone)
		h.Turn()
		synctest.Wait()
		for _, text := range []string{"queued", "between"} {
			h.publish("a", text, protocol.AckNone)
			s.sub.Restart(Read{Selectors: edgetest.Topics("a")}, s.sub.Cursor())
		}
		h.publish("a", "stored", protocol.AckQuorum)
		cached = true
		close(disk)
		h.Settle()
		h.want(s, "pulled", "queued", "between", "stored")
	})
}
