package dispatch

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

// The next leader may have the compacted records, and would take those before the saved progress as delivered.
func TestProgressPassesNoUnreportedGap(t *testing.T) {
	t.Run("behind", func(t *testing.T) { deliverAmongCompacted(t, false) })
	t.Run("new leader", func(t *testing.T) { deliverAmongCompacted(t, true) })
}

func deliverAmongCompacted(t *testing.T, newLeader bool) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		check := func(_ any, err error) {
			if t.Helper(); err != nil {
				t.Fatal(err)
			}
		}
		c.setPolicy(protocol.Policy{Pattern: "t.lost", MaxEvents: 1})
		w := c.create(protocol.WebhookSpec{Topics: []string{"t.*"}})
		check(c.Pause(ctx, w.ID))
		lostAt, checkpoints := 100, []int{150, 401}
		if newLeader {
			lostAt, checkpoints = 1, []int{0, 401}
			c.nodes[0].leads.Store(false)
			c.nodes[0].d.Close()
		}
		for i := range 400 {
			if c.publish(fmt.Sprint("t.", i), "x"); i == lostAt {
				time.Sleep(time.Second) // the reader fills up
				c.publish("t.lost", strings.Repeat("x", 200<<10))
			}
		}
		c.publishMany("t.lost", 2)
		splitter, _ := c.broker.Splitter(0)
		check(splitter.Prepare(ctx)) // ends the segment
		c.publish("other", "x")
		time.Sleep(time.Minute) // for its compaction
		c.network.serve("a.example", slowly(time.Second))
		if newLeader {
			c.start(trusting)
			time.Sleep(time.Minute) // the reader fills up, beyond the first lost event
		}
		check(c.Resume(ctx, w.ID))
		for _, requests := range checkpoints {
			for seconds := 0; len(c.network.requests("a.example")) < requests; seconds++ {
				if time.Sleep(time.Second); seconds == 1000 {
					t.Fatalf("fewer than %d requests", requests)
				}
			}
			var got []string
			for _, r := range c.read(stateTopic) {
				var notice struct{ Gap *protocol.Gap }
				if check(nil, json.Unmarshal(r.Data, &notice)); notice.Gap != nil {
					got = append(got, fmt.Sprintf("%s %d-%d", notice.Gap.Topic, notice.Gap.From, notice.Gap.To))
				}
			}
			wantStrings(t, fmt.Sprintf("gaps after %d requests", requests), got, []string{"t.lost 1-2"})
		}
		if c.Stats().Gaps != 1 {
			t.Errorf("counted %d gaps, want 1", c.Stats().Gaps)
		}
	})
}
