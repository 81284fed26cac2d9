package dispatch

import (
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

// toldStates returns the kinds of the events in stateTopic.
func (c *cluster) toldStates() (kinds []string) {
	for _, e := range c.read(stateTopic) {
		kinds = append(kinds, strings.TrimPrefix(e.Type, "pushd.webhook."))
	}
	return kinds
}

// answerFor has the endpoint answer a new event, and all retries for a while, in one way.
func (c *cluster) answerFor(a answerer, d time.Duration) {
	c.network.serve("a.example", a)
	c.publish("a", "x")
	time.Sleep(d)
}

func TestASecondOutageInAnHourIsAnnouncedInTheNext(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) { // the fake clock starts on the hour
		c.create(protocol.WebhookSpec{})
		c.answerFor(down, 15*time.Minute)
		c.answerFor(always(200), 10*time.Minute)
		c.answerFor(down, 15*time.Minute)
		wantStrings(t, "in the first hour", c.toldStates(), []string{stateFailing, stateRecovered})
		time.Sleep(30 * time.Minute)
		wantStrings(t, "in the next", c.toldStates(), []string{stateFailing, stateRecovered, stateFailing})
	})
}

func TestANewLeaderAnnouncesASecondOutageInTheNextHour(t *testing.T) {
	if testing.Short() {
		t.Skip("plays a long outage")
	}
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.create(protocol.WebhookSpec{})
		c.answerFor(down, 15*time.Minute)
		c.answerFor(always(200), 10*time.Minute)
		c.moveLeader()
		c.answerFor(down, 2*time.Hour)
		wantStrings(t, "told", c.toldStates(), []string{stateFailing, stateRecovered, stateFailing})
	})
}

func TestANewLeaderAnnouncesTheEndOfItsPredecessorsOutage(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.create(protocol.WebhookSpec{})
		c.answerFor(down, 15*time.Minute)
		c.moveLeader()
		c.answerFor(down, 15*time.Minute)
		c.answerFor(always(200), 20*time.Minute)
		wantStrings(t, "told", c.toldStates(), []string{stateFailing, stateRecovered})
	})
}

func TestTwoRecoveriesInAnHourAreAnnounced(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.create(protocol.WebhookSpec{})
		time.Sleep(46 * time.Minute)
		for range 2 {
			c.answerFor(down, 15*time.Minute)
			c.answerFor(always(200), 10*time.Minute)
		}
		wantStrings(t, "told", c.toldStates(), []string{stateFailing, stateRecovered, stateFailing, stateRecovered})
	})
}

func TestEachVerificationIsAnnounced(t *testing.T) {
	testCluster(t, 1, Options{}, func(t *testing.T, c *cluster) {
		c.network.serve("a.example", always(410))
		w := c.create(protocol.WebhookSpec{})
		time.Sleep(time.Second)
		c.resume(w.ID)
		time.Sleep(time.Second)
		for _, host := range []string{"b.example", "c.example"} {
			c.network.serve(host, echoing)
			if _, err := c.Patch(ctx, w.ID, protocol.WebhookPatch{URL: new("https://" + host + "/")}); err != nil {
				t.Fatal(err)
			}
			c.resume(w.ID)
			time.Sleep(time.Second)
		}
		wantStrings(t, "told", c.toldStates(), []string{stateDisabled, stateDisabled, stateVerified, stateVerified})
	})
}
