package session

import (
	"slices"
	"strings"
	"testing"
)

func TestTheSubscriptionsOfAFullConnectionTakeTurns(t *testing.T) {
	for _, topics := range [][]string{{"quiet", "a", "b"}, {"a", "quiet", "b"}, {"a", "b", "quiet"}} {
		h, c := connect(t, nil, topics...)
		c.Full = true
		for range 20 {
			h.log.Publish("a", "a")
			h.log.Publish("b", "b")
			h.Settle()
		}
		h.log.Publish("quiet", "q")
		h.Settle()
		c.Full, c.Slow = false, true
		h.Settle()
		got := strings.ReplaceAll(c.Got, "\x81\x01", "")
		if len(got) != 41 || strings.Index(got, "q") > 3 || strings.Contains(got, "aaa") || strings.Contains(got, "bbb") {
			t.Errorf("%v: got the events %s, want all 41 in turns", topics, got)
		}
		if left := slices.Collect(c.session.Topics); len(left) != len(topics) {
			t.Errorf("%v: got the subscriptions %v afterwards, want all", topics, left)
		}
	}
}
