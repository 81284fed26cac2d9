package oracle

import "testing"

func TestAnswerJudgesViews(t *testing.T) {
	const streaming = Status("streaming")
	for _, c := range []struct {
		name         string
		outcome      Status
		cut          bool
		view         View
		shown, final bool
	}{
		{"the whole answer", Complete, false, View{"Do not delete.", Complete, ""}, true, true},
		{"nothing yet", "", false, View{"", streaming, ""}, true, false},
		{"the replaced attempt, for now", Complete, false, View{"Delete all", streaming, ""}, true, false},
		{"all text without its end", Complete, false, View{"Do not delete.", streaming, ""}, true, false},
		{"the replaced attempt as complete", Complete, false, View{"Delete all", Complete, ""}, false, false},
		{"a beginning as complete", Complete, false, View{"Do not", Complete, ""}, false, false},
		{"two attempts", "", false, View{"Delete allDo not", streaming, ""}, false, false},
		{"a failure of a whole answer", Complete, false, View{"Do", Failed, ""}, false, false},
		{"a failure", Failed, false, View{"Do not delete.", Failed, ""}, true, true},
		{"a failure as complete", Failed, false, View{"Do not delete.", Complete, ""}, false, false},
		{"a failure as a stall", Failed, false, View{"Do not delete.", Stalled, ""}, true, false},
		{"a crash as a stall", Stalled, false, View{"Do not", Stalled, ""}, true, true},
		{"a crash as complete", Stalled, false, View{"Do not delete.", Complete, ""}, false, false},
		{"a cut answer as failed", Complete, true, View{"", Failed, ""}, true, true},
		{"a cut answer with another error", Complete, true, View{"", Failed, "stream_failed"}, false, true},
		{"the rest of a cut answer", Complete, true, View{"delete.", streaming, ""}, false, false},
	} {
		var a Answer
		a.Write(a.Begin(), "Delete all")
		a.Write(a.Begin(), "Do not delete.")
		a.End(c.outcome)
		if c.cut {
			a.Cut()
		}
		shown, final := a.Shown(c.view), a.Final(c.view)
		if (shown == nil) != c.shown || (final == nil) != c.final {
			t.Errorf("%s: got %v and %v, want it allowed: %t, and final: %t", c.name, shown, final, c.shown, c.final)
		}
	}
}
