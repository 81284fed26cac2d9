package edge

import (
	"fmt"
	"io"
	"net/http"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

func smallBudget(o *Options) { o.Limits = Limits{ClientMemoryBytes: minClientMemory} }

func wantBudgetNamed(t *testing.T, text string) {
	t.Helper()
	if !strings.Contains(text, "--max-client-memory is 8388608 bytes") {
		t.Errorf("got %q, want the setting and its value", text)
	}
}

func TestWithTightMemoryOnlyCostlyRequestsAreRejected(t *testing.T) {
	const others = minClientMemory/8*7 + 1
	s, large := newSite(t, smallBudget), strings.Repeat("x", 200_000)
	s.publishText("large", large)
	s.publishText("medium", slices.Repeat([]string{large[:10_000]}, 7)...)
	s.loops.Memory.Add(others)

	s.get("/v1/events?topic=large").wantProblem(protocol.Overloaded)
	s.get("/v1/events?topic=large&wait=5s").wantProblem(protocol.Overloaded)
	var sizes []int
	for p := (wire.Page{Cursor: "earliest"}); !p.UpToDate; sizes = append(sizes, len(p.Events)) {
		p = s.get("/v1/events?topic=medium&after=" + p.Cursor).page()
	}
	if !slices.Equal(sizes, []int{3, 3, 1}) {
		t.Errorf("got pages of %v events, want 3, 3 and 1", sizes)
	}
	for _, http2 := range []bool{false, true} {
		transport := &http.Transport{Protocols: new(http.Protocols)}
		transport.Protocols.SetHTTP1(!http2)
		transport.Protocols.SetUnencryptedHTTP2(http2)
		r, err := (&http.Client{Transport: transport}).Post("http://"+s.addr+"/v1/topics/a/events", "text/plain", strings.NewReader(large))
		if err != nil {
			t.Fatal(err)
		}
		text, _ := io.ReadAll(r.Body)
		wantBudgetNamed(t, string(text))
		_ = r.Body.Close()
		transport.CloseIdleConnections()
	}

	c := s.dialJSON("/v1/events?topic=small")
	c.push()
	s.publishText("small", "served")
	wantTexts(t, []wire.Envelope{c.event()}, "served")
	c.send(`{"id":1,"history":{"topic":"large"}}`)
	wantBudgetNamed(t, c.wantError(protocol.Overloaded).Message)
	c.send(`{"id":2,"publish":{"topic":"a","data":"` + large + `"}}`)
	wantBudgetNamed(t, c.wantClose(wire.CloseOverloaded))

	s.loops.Memory.Add(-others)
	wantTexts(t, s.get("/v1/events?topic=large").page().Events, large)
}

func TestManySubscriptionsLeaveHalfOfTheBudgetAndAreRefunded(t *testing.T) {
	s := newSite(t, smallBudget)
	c := s.dialJSON("/v1/events")
	var reply wire.Push
	for id := 0; reply.Error == nil; id++ {
		topics := make([]string, 128)
		for i := range topics {
			topics[i] = fmt.Sprintf(`"%d.%0100d"`, id, i)
		}
		c.send(fmt.Sprintf(`{"id":%d,"subscribe":{"topics":[%s]}}`, id, strings.Join(topics, ",")))
		reply = c.push()
	}
	wantBudgetNamed(t, reply.Error.Message)
	if got := s.Stats(); got.ClientMemory > minClientMemory/10*6 || got.LimitsReached["client_memory"] != 1 {
		t.Errorf("got %+v, want about half of the budget used and one rejection", got)
	}
	other := s.dialJSON("/v1/events?topic=a")
	other.push()
	s.publishText("a", strings.Repeat("x", 500_000))
	other.event()
	s.waitStats("everything refunded", func(Stats) bool {
		s.loops.EachConn((*loop.Conn).Close)
		return s.Stats().ClientMemory == 0
	})
}

func TestTheDefaultBudgetFollowsTheRuntimesLimit(t *testing.T) {
	s := newSite(t)
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(1 << 40))
	if got := s.Stats().ClientMemoryLimit; got != 1<<39 {
		t.Errorf("got %d, want half of the limit", got)
	}
}

// lingeringMembers is a presence whose members hold most of a small budget.
type lingeringMembers struct {
	presenceOff
}

func (lingeringMembers) UnconnectedBytes() int64 { return minClientMemory / 3 * 2 }

func TestMembersInTheirGracePeriodCountAgainstTheBudget(t *testing.T) {
	s, topics := newSite(t, smallBudget, func(o *Options) { o.Presence = lingeringMembers{} }), ""
	for i := range 100 {
		topics += fmt.Sprint("&topic=room.", i)
	}
	s.waitStats("the members charged", func(got Stats) bool { return got.ClientMemory > minClientMemory/2 })
	s.get("/v1/events?presence=1&member=ann" + topics).wantProblem(protocol.Overloaded)
	s.get("/v1/events?limit=1" + topics).want(http.StatusOK)
}
