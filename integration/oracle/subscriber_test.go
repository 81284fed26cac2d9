package oracle

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func at(second int) time.Time { return time.Unix(int64(second), 0) }

// acksOf returns five events of each topic, acknowledged in the seconds 11 to 15.
func acksOf(topics ...string) *Acks {
	acks := &Acks{}
	for second := 11; second <= 15; second++ {
		for _, topic := range topics {
			acks.Sending(topic, at(second))
			acks.Acknowledged(topic, at(second))
		}
	}
	return acks
}

// pageOf parses items of t.a such as "1 2-4 5", with "?" after a gap of unknown start and a final "!" for up to date.
func pageOf(second int, text string) Page {
	p := Page{Node: "n1", Began: at(second), Ended: at(second), Cursor: fmt.Sprint(second), UpToDate: strings.HasSuffix(text, "!")}
	for field := range strings.FieldsSeq(strings.TrimSuffix(text, "!")) {
		it := Item{Topic: "t.a", FromUnknown: strings.HasSuffix(field, "?")}
		n, _ := fmt.Sscanf(field, "%d-%d", &it.From, &it.To)
		if it.Gap = n == 2; !it.Gap {
			it.To = it.From
		}
		p.Items = append(p.Items, it)
	}
	return p
}

func wantVerdict(t *testing.T, input any, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%v: got %v, want %q", input, err, want)
	}
}

func TestASubscriberIsOwedEveryOffsetOnce(t *testing.T) {
	for _, c := range []struct{ selector, pages, want string }{
		{"t.a", "1 2-4|5!", ""},
		{"t.*", "1|1-3?|2-3 4 5!", ""},
		{"t.*", "1|1-3", "without from_unknown"},
		{"t.*", "1|0-0|5!", ""},
		{"t.*", "1 5|0-0!", ""},
		{"t.*", "1|5!", "neither delivered"},
		{"t.*", "2 3 4 5!", "neither delivered"},
		{"t.*", "1|3-4 5!", "neither delivered"},
		{"t.*", "0-0 2|4 5!", "neither delivered"},
		{"t.*", "1 2 3!", "said up_to_date"},
		{"t.*", "1-3|3", "after a gap"},
		{"t.*", "1 2|2", "after offset 2"},
		{"t.*", "1 2|2-2", "had everything"},
		{"t.*", "1 2|1-2?", ""},
		{"t.a", "1|1-3", "had everything"},
		{"t.b", "1", "no selector"},
	} {
		s := Subscriber{Acks: acksOf("t.a")}
		s.Add(c.selector, true)
		err := s.Page(pageOf(1, "!"))
		for i, page := range strings.Split(c.pages, "|") {
			if err == nil {
				err = s.Page(pageOf(20+i, page))
			}
		}
		wantVerdict(t, c, err, c.want)
	}
}

func TestOnlyAPatternMaySkipWhatWasLostBeforeItsStart(t *testing.T) {
	for _, c := range []struct {
		selector    string
		began       int // second of the first page
		pages, want string
	}{
		{"t.*", 14, "1-1|4-4 5!", ""},
		{"t.*", 14, "1-1|4 5!", ""},
		{"t.*", 14, "1-1|5!", "neither delivered"},
		{"t.*", 13, "1-1|4-4 5!", "neither delivered"},
		{"t.*", 14, "1|4-4 5!", "neither delivered"},
		{"t.*", 14, "1-1|!", "neither delivered"},
		{"t.a", 14, "1-1|4-4 5!", "neither delivered"},
	} {
		s := Subscriber{Acks: acksOf("t.a")}
		s.Add(c.selector, true)
		first, second, _ := strings.Cut(c.pages, "|")
		wantVerdict(t, c, s.Page(pageOf(c.began, first)), "")
		wantVerdict(t, c, s.Page(pageOf(20, second)), c.want)
	}
}

func TestTheFirstItemFixesTheStartOfEveryTopic(t *testing.T) {
	for page, want := range map[string]string{"3 4 5!": "", "4 5!": "neither delivered"} {
		s := Subscriber{Acks: acksOf("t.a")}
		s.Add("t.*", true)
		first := pageOf(12, "1")
		first.Items[0].Topic = "t.b"
		wantVerdict(t, page, s.Page(first), "")
		wantVerdict(t, page, s.Page(pageOf(20, page)), want)
	}
}

func TestTopicsThatKeepEverythingHaveNoGapsAndPagesMoveTheCursor(t *testing.T) {
	for page, want := range map[string]string{"2": "same cursor", "2-3": "keeps all", "0-0": "keeps all"} {
		s := Subscriber{Acks: acksOf("t.a")}
		s.Add("t.*", false)
		wantVerdict(t, page, s.Page(pageOf(20, "1")), "")
		wantVerdict(t, page, s.Page(pageOf(19+len(page), page)), want)
	}
}

func TestStaleStateIsFound(t *testing.T) {
	acks, kept := acksOf("t.a"), []string{"t.a"}
	wantVerdict(t, "a new event", acks.CheckOnlyNew(at(14), pageOf(20, "4")), "")
	wantVerdict(t, "an old event", acks.CheckOnlyNew(at(14), pageOf(20, "3")), "without hist, which subscribed 1s after its acknowledgement")
	wantVerdict(t, "the last event", acks.CheckLast(kept, pageOf(20, "5!")), "")
	wantVerdict(t, "admittedly stale", acks.CheckLast(kept, pageOf(20, "4")), "")
	wantVerdict(t, "stale", acks.CheckLast(kept, pageOf(20, "4!")), "said up_to_date")
	for saved, want := range map[[3]uint64]string{{1, 2, 3}: "", {1, 3, 4}: "without offset 2"} {
		wantVerdict(t, saved, acks.CheckBackup("n1", at(14), kept, map[string][]uint64{"t.a": saved[:]}), want)
	}
	acks.Deleted("t.a", at(30))
	wantVerdict(t, "a backup", acks.CheckBackup("n1", at(31), nil, map[string][]uint64{"t.a": {1}}), "deleted topic")
	wantVerdict(t, "before the deletion", acks.CheckDeleted(pageOf(29, "1!")), "")
	wantVerdict(t, "cut off", acks.CheckDeleted(pageOf(31, "1")), "")
	wantVerdict(t, "up to date", acks.CheckDeleted(pageOf(32, "1!")), "deleted topic")
	wantVerdict(t, "back again", acks.CheckDeleted(pageOf(33, "1")), "deleted topic")
}

func TestANodeThatNeitherServesNorExitsIsFound(t *testing.T) {
	l := Liveness{Patience: 10 * time.Second}
	for _, c := range []struct {
		second  int
		excused bool
		want    string
	}{{0, false, ""}, {9, true, ""}, {12, false, ""}, {22, false, ""}, {23, false, "neither responded nor exited"}} {
		wantVerdict(t, c, l.Request("n1", at(c.second), c.excused), c.want)
	}
	wantVerdict(t, "a message", CheckExit("n1", 8, "{}\npushctl: disk failed\n"), "")
	wantVerdict(t, "no message", CheckExit("n1", 8, "{}\n"), "exited by itself")
	wantVerdict(t, "success", CheckExit("n1", 0, "pushctl: done"), "exited by itself")
}
