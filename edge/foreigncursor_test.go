package edge

import (
	"strings"
	"testing"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// ofCluster makes the site belong to a cluster with its own key for cursors.
func ofCluster(id string) func(*Options) {
	return func(o *Options) {
		one := []string{"self"}
		o.Broker.(*broker.Broker).SetCatalog(&catalog.Catalog{ClusterID: id, Origins: true, Partitions: [][]string{one, one, one, one}})
	}
}

// TestACursorOfAnotherClusterIsAnsweredWithAGap replaces a cluster by a new one, with
// and without its events.
func TestACursorOfAnotherClusterIsAnsweredWithAGap(t *testing.T) {
	lost, s := newSite(t, ofCluster("lost")), newSite(t, ofCluster("new"))
	old := lost.publishText("a", "1", "2", "3").Cursor
	s.publishText("a", "1", "2")
	path := "/v1/events?topic=a&after=" + old
	want := protocol.Gap{Topic: "a", Reason: protocol.GapEpochChanged}

	for _, poll := range []string{path, path + "&wait=10s", "/v1/events?topic=a&topic=b.*&after=" + lost.get("/v1/events?topic=a&topic=b.*").page().Cursor} {
		page := s.get(poll).page()
		if len(page.Gaps) == 0 || page.Gaps[0] != want || len(page.Gaps) != strings.Count(poll, "topic=") {
			t.Errorf("%s: got gaps %+v, want one for each topic, such as %+v", poll, page.Gaps, want)
		}
		wantTexts(t, page.Events, "1", "2")
		if next := s.get(poll[:strings.Index(poll, "after=")] + "after=" + page.Cursor).page(); len(next.Gaps)+len(next.Events) != 0 {
			t.Errorf("%s: after the gap: got %+v, want nothing again", poll, next)
		}
	}

	for _, wait := range []string{"", "&wait=10s"} {
		two := "/v1/events?topic=a&topic=b&limit=1" + wait + "&after="
		page := s.get(two + lost.get("/v1/events?topic=a&topic=b").page().Cursor).page()
		if next := s.get(two + page.Cursor).page(); len(page.Gaps) != 2 || len(next.Gaps) != 0 {
			t.Errorf("limit=1%s: got gaps %+v and then %+v, want all at once, since only the last one moves the cursor", wait, page.Gaps, next.Gaps)
		}
	}

	st := s.stream("/v1/events?topic=a", "Last-Event-ID", old)
	if id := st.first(); id != old {
		t.Errorf("SSE: the first block has the id %s, want the old cursor until the gap was told", id)
	}
	if b := st.block(); !strings.Contains(b, "event: pushd.gap\n") || !strings.Contains(b, `"reason":"epoch_changed"`) {
		t.Errorf("SSE: got %q, want the gap", b)
	}
	if b := st.block(); !strings.HasSuffix(b, "data: 1\n") {
		t.Errorf("SSE: got %q, want the first event", b)
	}

	c := s.dialJSON("/v1/events")
	c.send(`{"id":1,"subscribe":{"topics":["a"],"after":"` + old + `"}}`)
	if p := c.push(); p.Subscribed == nil || p.Subscribed.Recovered {
		t.Errorf("WebSocket: got %+v, want a subscribe that has not recovered everything", p)
	}
	if p := c.push(); p.Gap == nil || *p.Gap != want {
		t.Errorf("WebSocket: got %+v, want the gap", p)
	}
	if e := c.event(); e.Offset != 1 {
		t.Errorf("WebSocket: got %+v, want the first event", e)
	}

	s.get(path + "&on_gap=error").wantProblem(protocol.EventsGone)
	s.get(path[:len(path)-1] + "~").wantProblem(protocol.BadCursor)
}

func TestACursorOfAnotherClusterGivesNoRightToOlderEvents(t *testing.T) {
	s := newGuarded(t, "", ofCluster("new"))
	old := newSite(t, ofCluster("lost")).publishText("a", "1").Cursor
	all := token(t, ann(mayAll))
	s.publishAs(all, "a", "secret")
	path := "/v1/events?topic=a&after=" + old
	if page := s.get(path, bearer(all)...).page(); len(page.Events) != 1 {
		t.Errorf("with hist: got %+v, want the event", page)
	}
	if page := s.get(path, bearer(token(t, ann(map[string][]string{"a": {"sub"}})))...).page(); len(page.Events) != 0 || len(page.Gaps) != 1 {
		t.Errorf("with sub alone: got %+v, want the gap alone", page)
	}
}

// TestASlowReaderGetsNoRightToOlderEvents unsubscribes from a topic while the socket is full. The other topic then goes
// on at the reader's cursor, which is still that of another cluster.
func TestASlowReaderGetsNoRightToOlderEvents(t *testing.T) {
	s := newGuarded(t, "", ofCluster("new"))
	old := newSite(t, ofCluster("lost")).get("/v1/events?topic=a&topic=b").page().Cursor
	all := token(t, ann(mayAll))
	s.publishAs(all, "a", "secret")
	c := s.dialAs("/v1/events?topic=flood", token(t, ann(map[string][]string{"*": {"sub"}, "done": {"pub"}})), wire.SubprotocolJSON)
	for range 200 {
		s.publishAs(all, "flood", strings.Repeat("x", 60<<10))
	}
	c.send(`{"id":1,"subscribe":{"topics":["a","b"],"after":"`+old+`"}}`, `{"id":2,"unsubscribe":{"topics":["b"]}}`, `{"id":3,"publish":{"topic":"done","data":1}}`)
	if n := len(s.get("/v1/events?topic=done&wait=10s", bearer(all)...).page().Events); n != 1 {
		t.Fatalf("got %d events, want the one that follows the unsubscribe", n)
	}
	for gap, published := false, false; !gap || !published; { // in either order
		m := c.push()
		gap, published = gap || m.Gap != nil, published || m.Published != nil
		if m.Event != nil && m.Event.Topic != "flood" {
			t.Fatalf("got %s, want no older event", m.Event.Data)
		}
	}
	s.publishAs(all, "a", "new")
	e := c.event()
	for e.Topic == "flood" {
		e = c.event()
	}
	if string(e.Data) != `"new"` {
		t.Errorf("got %s, want the new event only", e.Data)
	}
}

// TestACursorOfAnotherTopicGivesNoRightToOlderEvents reads a topic with the cursor of one whose name has the same
// public hash. Anybody can find such names.
func TestACursorOfAnotherTopicGivesNoRightToOlderEvents(t *testing.T) {
	const topic, twin = "chat.gaejwa", "chat.apqihb"
	s := newGuarded(t, "", ofCluster("one"))
	s.publishAs(token(t, ann(mayAll)), topic, "secret")
	reader := bearer(token(t, ann(map[string][]string{"chat.**": {"sub"}})))
	cursor := s.get("/v1/events?topic="+twin+"&after=latest", reader...).page().Cursor
	s.get("/v1/events?topic="+twin+"&after="+cursor, reader...).want(200)
	s.get("/v1/events?topic="+topic+"&after="+cursor, reader...).wantProblem(protocol.Forbidden)
}

func TestANodeThatHasNotJoinedTrustsNoCursor(t *testing.T) {
	s := newGuarded(t, "", func(o *Options) { o.Broker = joining{o.Broker} })
	path := "/v1/events?topic=a&after=" + newSite(t).publishText("a", "1").Cursor
	s.get(path, bearer(token(t, ann(map[string][]string{"a": {"sub"}})))...).wantProblem(protocol.NoLeader)
}
