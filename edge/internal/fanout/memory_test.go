package fanout

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/edge/internal/edgetest"
	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/protocol"
)

const tight = edgetest.MemoryBytes / 16 * 15

func TestLargeEventsWaitForMemoryWhileSmallOnesAreSent(t *testing.T) {
	for _, terms := range []Terms{{}, {OnGapError: true}} {
		synctest.Test(t, func(t *testing.T) {
			h, large := newRig(t), strings.Repeat("x", 2*loop.Allowance)
			s, other := h.subscribe("a", terms), h.subscribe("b", terms)
			h.Budget.Node.Add(tight)
			h.Publish("a", "first", large, "last")
			h.Publish("b", "small")
			h.Pass(time.Second)
			h.want(s, "first")
			h.want(other, "small")
			h.Budget.Node.Add(-tight)
			if h.Pass(time.Second); strings.Count(s.Got, "x") != len(large) || strings.Count(s.Got, "first") != 1 || !strings.HasSuffix(s.Got, "last") {
				t.Errorf("got %d bytes, want each event once", len(s.Got))
			}
			s.sub.Close()
			if other.sub.Close(); h.charged() != 0 {
				t.Errorf("got %d bytes charged, want 0", h.charged())
			}
		})
	}
}

func TestBacklogsShareTheChargeForAnEventAndAreShedOnlyUnderPressure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 100_000
		h := newRig(t)
		for _, s := range h.follow("a", 20)[1:] {
			s.Full = true
		}
		h.Publish("a", strings.Repeat("x", size))
		h.Pass(5 * time.Second)
		if used := h.Budget.Used(loop.Backlogs); used < size || used >= 2*size || h.Count() != 20 {
			t.Errorf("got %d bytes and %d connections, want one event and 20", used, h.Count())
		}
		h.Budget.Node.Add(tight)
		if h.Pass(time.Second); h.Budget.Used(loop.Backlogs) != 0 || h.Count() != 1 {
			t.Errorf("got %d bytes and %d connections, want only the client that reads", h.Budget.Used(loop.Backlogs), h.Count())
		}
	})
}

func TestASmallPageOvertakesLargeOnes(t *testing.T) {
	h := newRig(t)
	var polls []*subscriber
	for i, size := range append(slices.Repeat([]int{pageBytesPerTurn}, 5), 1) {
		s := &subscriber{rig: h}
		r, _ := h.fanout.source.Open(Read{Selectors: edgetest.Topics(fmt.Sprint(i))}, Start{}, false)
		h.Publish(fmt.Sprint(i), strings.Repeat("x", size))
		h.fanout.ReadPage(r, loop.ID{}, s)
		polls = append(polls, s)
	}
	if polls[1].page != nil || polls[5].page == nil {
		t.Error("want the small page in the first turn, and only one large page")
	}
	if h.Settle(); slices.ContainsFunc(polls, (*subscriber).Active) || h.charged() != 0 {
		t.Errorf("want all pages delivered and refunded; %d bytes are charged", h.charged())
	}
}

func TestDiskReadsWaitForTheLoopToTakeTheirResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newRig(t)
		h.OnDisk = true
		for range 50 {
			r, _ := h.fanout.source.Open(Read{Selectors: edgetest.Topics("a")}, Start{}, false)
			h.fanout.ReadPage(r, loop.ID{}, &subscriber{rig: h})
		}
		synctest.Wait()
		early := h.Pulls
		if h.Settle(); early > 4 || h.Pulls != 50 {
			t.Errorf("got %d reads before the first turn and %d in all, want at most 4 and 50", early, h.Pulls)
		}
	})
}

func TestAReadIsChargedForItsPatternsInTheIndex(t *testing.T) {
	for _, middle := range []string{"", strings.Repeat(".a", (protocol.MaxTopicBytes-5)/2)} {
		var patterns, topics []string
		want := 0
		for i := range protocol.MaxSelectors {
			prefix := fmt.Sprintf("%03d%s", i, middle)
			patterns, topics = append(patterns, prefix+".*"), append(topics, prefix+".a")
			want += broker.PatternCost(prefix + ".*")
		}
		cost := Read{Selectors: edgetest.Topics(patterns...)}.Cost()
		if got := cost - (Read{Selectors: edgetest.Topics(topics...)}).Cost(); got < want {
			t.Errorf("patterns of %d bytes: got %d bytes more than for topics, want at least %d", len(patterns[0]), got, want)
		}
		if cost > math.MaxUint16*costUnit {
			t.Errorf("got a cost of %d, which an own reader cannot record", cost)
		}
	}
}

func TestAClientWithAFewPatternsStaysWithinItsAllowance(t *testing.T) {
	if cost := 10 * (Read{Selectors: edgetest.Topics("tenants.acme.users.ann.orders.*")}).Cost(); cost > loop.Allowance {
		t.Errorf("got %d bytes for 10 subscriptions, want at most %d", cost, loop.Allowance)
	}
}
