package metrics

import (
	"fmt"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestAFloodOfRejectionsDisplacesOnlyItself(t *testing.T) {
	here, there := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	for name, noisy := range map[string]Attempt{"a user": {Sub: "mallory", Addr: here}, "an address": {Addr: here}} {
		var l Rejections
		l.Add(Attempt{Topic: "quiet", Sub: "ann", Addr: here}, protocol.Forbidden.Errorf("no"))
		l.Add(Attempt{Topic: "quiet", Addr: there}, protocol.Forbidden.Errorf("no"))
		l.Add(Attempt{Topic: "quiet", Addr: here}, protocol.BadToken.Errorf("no"))
		for i := range 4 * maxRejections {
			noisy.Topic = fmt.Sprint("t", i)
			l.Add(noisy, protocol.Forbidden.Errorf("no"))
		}
		list := l.List("n1")
		if len(list) != maxRejections || list[0].Topic != noisy.Topic || slices.ContainsFunc(list[maxRejections-3:], func(r protocol.Rejection) bool { return r.Topic != "quiet" }) {
			t.Errorf("flooded by %s: got %d entries that end with %v, want the three quiet ones", name, len(list), list[len(list)-3:])
		}
	}
}

func TestRejectionsHaveBoundedMemory(t *testing.T) {
	live := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	l, before := new(Rejections), live()
	for i := range 4 * maxRejections {
		request := fmt.Sprint(i, strings.Repeat("\xffé", 8<<10))
		l.Add(Attempt{Topic: request[:200], Sub: request}, &protocol.Error{Code: protocol.BadTopic, Detail: request})
	}
	if grown := live() - before; grown > 1<<20 || len(l.index) != maxRejections || len(l.shares) != maxRejections {
		t.Errorf("got %d bytes, %d keys and %d clients, want at most 1 MiB for %d", grown, len(l.index), len(l.shares), maxRejections)
	}
}

func TestEqualRejectionsAreCountedAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Rejections
		for _, topic := range []string{"a", "b", "a"} {
			time.Sleep(rejectionLife / 3)
			l.Add(Attempt{Topic: topic}, protocol.Forbidden.Errorf("no"))
		}
		latest := time.Now()
		time.Sleep(rejectionLife * 5 / 6)
		if list := l.List("n1"); len(list) != 1 || list[0].Topic != "a" || list[0].Count != 2 || !list[0].Time.Equal(latest) {
			t.Errorf("got %v, want only a, twice", list)
		}
	})
}

func TestRejectionsQuoteNoInput(t *testing.T) {
	for detail, want := range map[string]string{
		`header "card" has the value "4242 \" 4242"`:     `header "…" has the value "…"`,
		`after="secret": topic "t" has ended`:            `after="…": topic "t" has ended`,
		`send {"refresh":{"token":"…"}}`:                 `send {"refresh":{"token":"…"}}`,
		"unknown pk_" + strings.Repeat("k", 43) + " key": "unknown [credential] key",
	} {
		var l Rejections
		l.Add(Attempt{Topic: "t"}, &protocol.Error{Code: protocol.BadRequest, Detail: detail})
		if got := l.List("")[0].Detail; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func BenchmarkRejectionFlood(b *testing.B) {
	var l Rejections
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		topic := fmt.Sprint("orders.", i)
		l.Add(Attempt{Topic: topic, Sub: "ann"}, protocol.Forbidden.Errorf("the permission sub for %q is missing", topic))
	}
}

func TestExpiredTokensOfManyUsersDisplaceOnlyEachOther(t *testing.T) {
	var l Rejections
	l.Add(Attempt{Sub: "ann"}, protocol.Forbidden.Errorf("no"))
	for i := range 2 * maxRejections {
		l.Add(Attempt{Sub: fmt.Sprint("u", i)}, protocol.TokenExpired.Errorf("expired"))
	}
	if list := l.List("n1"); list[len(list)-1].Sub != "ann" {
		t.Errorf("got the oldest rejection %v, want ann's", list[len(list)-1])
	}
}
