package users

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
	"unsafe"

	"github.com/pushd/pushd/protocol"
)

var start = time.Unix(1_800_000_000, 0).UTC()

func newTally() *Tally { return &Tally{Table: NewTable(slog.New(slog.DiscardHandler), start)} }

func (y *Tally) find(name string, now time.Time) (u protocol.User, found bool) {
	y.Flush(now)
	list := y.Table.List(protocol.UserQuery{Sub: name}, nil, now).Users
	if len(list) == 0 {
		return u, false
	}
	return list[0], true
}

// crowd lets n users of a kind send a request each.
func (y *Tally) crowd(kind Kind, n int, now time.Time) {
	for i := range n {
		y.Begin(new(Link), ID{kind, fmt.Sprint("crowd-", i)}, Poll, now)
		y.Flush(now)
	}
}

// modelUser is what the table must say of a user.
type modelUser struct {
	requests, sent, connections int
	reason                      protocol.CloseReason
}

func TestATableAgreesWithAModel(t *testing.T) {
	chance, y, now := rand.New(rand.NewPCG(1, 1)), newTally(), start
	links, names, model := make([]Link, 30), make([]string, 30), map[string]*modelUser{}
	userOf := func(i int) *modelUser {
		if model[names[i]] == nil {
			model[names[i]] = &modelUser{}
		}
		return model[names[i]]
	}
	for step := range 20_000 {
		i, name := chance.IntN(len(links)), fmt.Sprint("u", chance.IntN(20))
		now = now.Add(time.Duration(chance.IntN(300)) * time.Millisecond)
		switch l, op := &links[i], chance.IntN(5); {
		case !l.open:
			names[i] = name
			y.Begin(l, ID{Sub, name}, SSE, now)
			y.Open(l, now)
			userOf(i).requests++
			userOf(i).connections++
		case op == 0:
			userOf(i).reason = protocol.CloseReason(fmt.Sprint("reason", step%7))
			userOf(i).connections--
			y.Close(l, userOf(i).reason, now)
			y.Close(l, protocol.ClosedByClient, now)
		case op == 1:
			userOf(i).connections--
			names[i] = name
			y.Rename(l, ID{Sub, name}, now)
			userOf(i).connections++
		default:
			y.Add(l, Counts{Sent: 2})
			userOf(i).sent += 2
		}
		if step%50 == 0 {
			u, _ := y.find(names[i], now)
			got := modelUser{requests: int(u.Requests), sent: int(u.Sent), connections: u.Connections}
			if u.LastClose != nil {
				got.reason = u.LastClose.Reason
			}
			if got != *userOf(i) {
				t.Fatalf("step %d, user %s: got %+v, want %+v", step, names[i], got, *userOf(i))
			}
		}
	}
}

func TestOnlyTheOldestIdleUsersOfAKindAreForgotten(t *testing.T) {
	y, connected := newTally(), new(Link)
	y.Begin(connected, ID{Sub, "connected"}, WebSocket, start)
	y.Open(connected, start)
	for _, name := range []string{"returns", "leaves"} {
		y.Begin(new(Link), ID{Sub, name}, Poll, start)
	}
	y.crowd(Sub, maxIdle-2, start.Add(time.Second))
	if got := y.Table.List(protocol.UserQuery{}, nil, start).CompleteSince; !got.Equal(start) {
		t.Errorf("got complete_since %v while all users fit, want the start", got)
	}
	y.crowd(Addr, 3*maxIdle, start.Add(2*time.Second))
	y.Begin(new(Link), ID{Sub, "returns"}, Poll, start.Add(3*time.Second))
	now := start.Add(4 * time.Second)
	y.Begin(new(Link), ID{Key, "new"}, HTTP, now)
	for name, want := range map[string]bool{"connected": true, "returns": true, "new": true, "crowd-0": true, "leaves": false} {
		if _, got := y.find(name, now); got != want {
			t.Errorf("%s: got found = %t, want %t", name, got, want)
		}
	}
	if got := y.Table.List(protocol.UserQuery{}, nil, now).CompleteSince; !got.Equal(now) {
		t.Errorf("got complete_since %v, want %v", got, now)
	}
}

func TestAUserWhoIsForgottenWhileItConnectsIsListed(t *testing.T) {
	y, l := newTally(), new(Link)
	y.Begin(l, ID{Sub, "slow"}, SSE, start)
	y.crowd(Sub, maxIdle, start)
	y.Open(l, start)
	if u, _ := y.find("slow", start); u.Connections != 1 {
		t.Errorf("got %+v, want one connection", u)
	}
}

func TestRecentFiguresCoverAboutAMinute(t *testing.T) {
	for offset := range time.Duration(period) {
		y, l, at := newTally(), new(Link), start.Add(offset*time.Second)
		y.Begin(l, ID{Sub, "ann"}, HTTP, at)
		y.Add(l, Counts{Published: 3, Sent: 2})
		y.Flush(at)
		for after, want := range map[time.Duration]protocol.UserActivity{
			-time.Second: {Requests: 1, Published: 3, Sent: 2}, period * time.Second: {Requests: 1, Published: 3, Sent: 2}, 2 * period * time.Second: {},
		} {
			if u, _ := y.find("ann", at.Add(after)); u.Recent != want || u.Published != 3 {
				t.Fatalf("%v after second %d: got %+v, want the recent %+v", after, offset, u, want)
			}
		}
	}
}

func TestAClockThatIsSetBackLeavesNoTimeInTheFuture(t *testing.T) {
	y, l := newTally(), new(Link)
	for _, now := range []time.Time{start.Add(48 * time.Hour), start} {
		y.Begin(l, ID{Sub, "ann"}, Poll, now)
		y.Add(l, Counts{Sent: 1})
		if u, _ := y.find("ann", now); !u.LastSeen.Equal(now) || !u.LastSent.Equal(now) || u.Recent.Requests != 1 {
			t.Errorf("at %v: got %+v, want that time and one recent request", now, u)
		}
	}
}

func TestUsersAreSortedByRecentActivity(t *testing.T) {
	y, l, now := newTally(), new(Link), start.Add(time.Hour)
	act := func(name string, c Counts, at time.Time) {
		y.Begin(l, ID{Sub, name}, HTTP, at)
		y.Add(l, c)
		y.Flush(at)
	}
	act("earlier", Counts{Requests: 900, Published: 900, Sent: 900}, start)
	act("poller", Counts{Requests: 9}, now)
	act("publisher", Counts{Published: 9}, now)
	act("subscriber", Counts{Sent: 9}, now)
	act("visitor", Counts{}, now.Add(time.Second))
	for by, want := range map[protocol.UserSort]string{"": "visitor", protocol.SortRequests: "poller", protocol.SortPublished: "publisher", protocol.SortSent: "subscriber"} {
		if got := y.Table.List(protocol.UserQuery{Sort: by, Limit: 1}, nil, now).Users; len(got) != 1 || got[0].Sub != want {
			t.Errorf("sort=%s: got %+v, want only %s", by, got, want)
		}
	}
}

func TestLongNamesStayApartAndCanBeFound(t *testing.T) {
	y, prefix := newTally(), "x"+strings.Repeat("é", 5000)
	for _, name := range []string{prefix + "a", prefix + "b"} {
		y.Begin(new(Link), ID{Sub, name}, Poll, start)
	}
	u, _ := y.find(prefix+"a", start)
	again, _ := y.find(u.Sub, start)
	if u.Requests != 1 || len(u.Sub) > maxNameBytes || again.Sub != u.Sub {
		t.Errorf("got %+v and then %+v, want one request under a short name", u, again)
	}
}

func TestAMillionUsersTakeBoundedMemory(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU")
	}
	live := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	for _, loops := range []int{2, 64} {
		table, before := newTally().Table, live()
		var running sync.WaitGroup
		for loop := range loops {
			running.Go(func() {
				y, l := &Tally{Table: table}, new(Link)
				for i := range 1_000_000 / loops {
					y.Begin(l, ID{[]Kind{Sub, Addr}[i%2], fmt.Sprintf("%04d-%031d", loop, i)}, WebSocket, start)
					y.Open(l, start)
					y.Close(l, protocol.ClosedByClient, start)
					y.Flush(start)
				}
			})
		}
		running.Wait()
		grown := live() - before
		t.Logf("%d loops: %.1f MiB", loops, float64(grown)/(1<<20))
		if rows := len(table.allRows()); grown > 8<<20 || rows != 2*maxIdle {
			t.Errorf("%d loops: got %d bytes and %d rows, want at most 8 MiB for %d", loops, grown, rows, 2*maxIdle)
		}
	}
}

func TestARowFitsItsSizeClass(t *testing.T) {
	if got := unsafe.Sizeof(Row{}); got > 112 {
		t.Errorf("got a row of %d bytes, want at most 112: every connected user has one", got)
	}
}

func TestAQueryRunsBesideChanges(t *testing.T) {
	y := newTally()
	y.Begin(new(Link), ID{Key, "stays"}, HTTP, start.Add(time.Hour))
	var changing sync.WaitGroup
	defer changing.Wait()
	changing.Go(func() { y.crowd(Addr, 2*maxIdle, start) })
	for range 10 {
		got := y.Table.List(protocol.UserQuery{}, nil, start).Users
		if !slices.ContainsFunc(got, func(u protocol.User) bool { return u.Key == "stays" }) {
			t.Fatalf("got %d users without the newest", len(got))
		}
	}
}

func BenchmarkSortedQuery(b *testing.B) {
	y := newTally()
	for i := range 15_000 {
		l := new(Link)
		y.Begin(l, ID{Sub, fmt.Sprint("user-", i)}, WebSocket, start)
		y.Open(l, start)
	}
	b.ReportAllocs()
	for b.Loop() {
		y.Table.List(protocol.UserQuery{Sort: protocol.SortSent}, nil, start)
	}
}
