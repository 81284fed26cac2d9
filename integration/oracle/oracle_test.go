package oracle

import (
	"strings"
	"testing"
	"time"
)

// wantWrong checks that an oracle says something like want; "" means nothing.
func wantWrong(t *testing.T, got error, want string) {
	t.Helper()
	if want == "" && got != nil || want != "" && (got == nil || !strings.Contains(got.Error(), want)) {
		t.Errorf("got %v, want %q", got, want)
	}
}

func TestTheLedgerFindsEventsThatAreLostOrDoubled(t *testing.T) {
	l := NewLedger()
	for offset, id := range []string{"a", "b", "c"} {
		wantWrong(t, l.Acknowledged(Event{"t", id, uint64(offset + 1)}), "")
	}
	wantWrong(t, l.Acknowledged(Event{"t", "d", 3}), "belongs to c and to d")
	wantWrong(t, l.Seen(Event{"t", "a", 4}), "twice")
	for _, c := range []struct {
		have []Event
		kept uint64
		want string
	}{
		{[]Event{{"t", "a", 1}, {"t", "b", 2}, {"t", "c", 3}}, 0, ""},
		{[]Event{{"t", "b", 2}, {"t", "c", 3}}, 2, ""},
		{[]Event{{"t", "b", 2}, {"t", "c", 3}}, 0, "offsets 1 to 1 of t are gone"},
		{[]Event{{"t", "a", 1}, {"t", "b", 2}}, 0, "offsets 3 to 3 of t are gone"},
		{[]Event{{"t", "a", 1}, {"t", "c", 3}}, 0, "3 comes after 1"},
		{nil, 0, "offsets 1 to 3 of t are gone"},
	} {
		wrong := l.Missing(map[string][]Event{"t": c.have}, map[string]uint64{"t": c.kept})
		if c.want == "" && len(wrong) > 0 || c.want != "" && (len(wrong) != 1 || !strings.Contains(wrong[0].Error(), c.want)) {
			t.Errorf("%v of which %d are kept: got %v, want %q", c.have, c.kept, wrong, c.want)
		}
	}
}

func TestAReaderGetsEachEventOnceOrAnExactGap(t *testing.T) {
	l := NewLedger()
	wantWrong(t, l.Acknowledged(Event{"t", "z", 30}), "")
	r := Reader{Ledger: l, Kept: map[string]uint64{"t": 10}, Batch: 2}
	wantWrong(t, r.Event(Event{"t", "a", 1}), "")
	wantWrong(t, r.Event(Event{"t", "c", 3}), "2 was next")
	wantWrong(t, r.Gap("t", 3, 5), "2 was next")
	wantWrong(t, r.Gap("t", 2, 23), "keeps 10")
	wantWrong(t, r.Gap("t", 2, 22), "")
	wantWrong(t, r.Event(Event{"t", "a", 1}), "23 was next")
	wantWrong(t, r.Gap("u", 1, 1), "keeps 0")
	late := Reader{Ledger: l, Kept: r.Kept}
	wantWrong(t, late.Event(Event{"t", "x", 22}), "keeps 10")
	wantWrong(t, late.Event(Event{"t", "y", 21}), "")
	slow := Reader{Ledger: l, Kept: r.Kept}
	wantWrong(t, slow.Gap("t", 11, 21), "keeps 10")
	wantWrong(t, slow.Gap("t", 11, 15), "")
	wantWrong(t, slow.Gap("t", 17, 20), "16 was next")
}

func TestAWebhookSkipsNothingAndRepeatsLittle(t *testing.T) {
	p := Endpoint{MostAgain: 2}
	for _, c := range []struct {
		offset uint64
		want   string
	}{{1, ""}, {2, ""}, {3, ""}, {1, ""}, {2, ""}, {3, "again"}, {5, "after 3"}, {4, ""}, {3, ""}} {
		wantWrong(t, p.Request("t", c.offset), c.want)
	}
}

func TestPublishesWithAnExpectedOffsetMustHaveAnOrder(t *testing.T) {
	for _, c := range []struct {
		name string
		play func(c *CompareAndSet)
		log  []Event
		want string
	}{
		{"one after the other", func(c *CompareAndSet) {
			c.Begin(1, "a", 0)(Stored, 1)
			c.Begin(2, "b", 0)(Mismatch, 1)
			c.Begin(2, "b2", 1)(Stored, 2)
		}, []Event{{"t", "a", 1}, {"t", "b2", 2}}, ""},
		{"a stale answer", func(c *CompareAndSet) {
			c.Begin(1, "a", 0)(Stored, 1)
			c.Begin(1, "b", 1)(Stored, 2)
			c.Begin(2, "c", 0)(Mismatch, 1)
		}, []Event{{"t", "a", 1}, {"t", "b", 2}}, "no order"},
		{"a stale answer that overlaps", func(c *CompareAndSet) {
			c.Begin(1, "a", 0)(Stored, 1)
			end := c.Begin(2, "c", 0)
			c.Begin(1, "b", 1)(Stored, 2)
			end(Mismatch, 1)
		}, []Event{{"t", "a", 1}, {"t", "b", 2}}, ""},
		{"an offset that was not expected", func(c *CompareAndSet) {
			c.Begin(1, "a", 0)(Stored, 1)
			c.Begin(2, "b", 0)(Stored, 2)
		}, []Event{{"t", "a", 1}, {"t", "b", 2}}, "no order"},
		{"an unknown outcome, stored", func(c *CompareAndSet) {
			c.Begin(1, "a", 0)(Unknown, 0)
			c.Begin(2, "b", 1)(Stored, 2)
		}, []Event{{"t", "a", 1}, {"t", "b", 2}}, ""},
		{"an unknown outcome, not stored", func(c *CompareAndSet) {
			c.Begin(1, "a", 0)(Unknown, 0)
			c.Begin(2, "b", 0)(Stored, 1)
		}, []Event{{"t", "b", 1}}, ""},
		{"refused, and stored", func(c *CompareAndSet) { c.Begin(1, "a", 0)(Refused, 0) }, []Event{{"t", "a", 1}}, "was refused"},
		{"acknowledged, and lost", func(c *CompareAndSet) { c.Begin(1, "a", 0)(Stored, 1) }, nil, "nowhere"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var r CompareAndSet
			c.play(&r)
			wantWrong(t, r.Check(c.log), c.want)
		})
	}
}

func TestTheTableHasEachFault(t *testing.T) {
	var w Waits
	w.Struck("crash")
	for i := range 100 {
		w.Add("crash", time.Duration(i+1)*10*time.Millisecond)
	}
	if got := w.String(); !strings.Contains(got, "| crash | 1 | 100 | 0.510 s | 1.000 s | 1.000 s |") {
		t.Errorf("got %s", got)
	}
}
