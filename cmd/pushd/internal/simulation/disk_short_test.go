package simulation

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

const (
	smallVolume = 80 * mib // so the minimum is 8 MiB
	largeEvent  = 64 << 10
	largeEvents = 20 * mib / largeEvent // free two and a half times the minimum
	overADay    = 25 * time.Hour
)

func onSmallVolumes(t *testing.T, partitions int, test func(*finiteCluster)) {
	onVolumes(t, partitions, []int64{smallVolume, smallVolume, smallVolume}, test)
}

func (c *finiteCluster) wantOffer(prefix string, want protocol.Code) {
	c.Helper()
	if err := c.offer(prefix, 0, 10, 1); (err == nil) != (want == "") || err != nil && protocol.CodeOf(err) != want {
		c.Errorf("new topics below %s: got %v, want %q", prefix, err, want)
	}
}

func (c *finiteCluster) logOf(i int) string {
	c.Helper()
	dial := c.witnessOptions(0, nil).Dial
	response, err := (&http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}).Get(c.node(i).ClientURL() + "/debug/log")
	c.must(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	c.must(err)
	return string(text)
}

func TestOnlyAMajorityOfShortDisksCutsABacklog(t *testing.T) {
	onSmallVolumes(t, 1, func(c *finiteCluster) {
		r := c.addReader(pausedWebhook, "a")
		c.putPolicy(protocol.Policy{Pattern: "app.**", MaxEvents: 10, WhenFull: protocol.WhenFullReject})
		c.must(c.offer(r.prefix, 1, 50, 1))
		leader := c.leader()
		wantEvents := func(want uint64, when string) {
			time.Sleep(spaceWithin)
			if info, err := c.api.Admin().Topic(c.Context(), "app.a.0"); err != nil || info.Events != want {
				c.Fatalf("%s: got %d events and %v, want %d", when, info.Events, err, want)
			}
		}
		c.volumes[leader].leave(1.2)
		wantEvents(50, "the leader's disk is short")
		c.Crash((leader + 1) % simFounders)
		wantEvents(50, "a follower is down too")
		c.Start((leader + 1) % simFounders)
		c.removeForeignFiles()
		c.volumes[(leader+1)%simFounders].leave(1.7)
		c.volumes[(leader+2)%simFounders].leave(1.7)
		wantEvents(10, "both followers' disks are short")
		wantText(t, "the leader's log", c.logOf(c.leader()), "had not finished", "events=40", "app.a.0")
	})
}

func TestOneShortDiskCutsABacklogOnceTheQuorumDependsOnIt(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	onSmallVolumes(t, 1, func(c *finiteCluster) {
		r := c.addReader(pausedWebhook, "a")
		c.putPolicy(protocol.Policy{Pattern: "app.**", MaxEvents: 10, WhenFull: protocol.WhenFullReject})
		c.must(c.offer(r.prefix, 1, 50, 1))
		c.volumes[1].leave(1.7)
		c.Crash(2)
		time.Sleep(6 * time.Minute)
		if got := c.catchUp(r); got != 40 {
			c.Errorf("got %d events removed, want 40", got)
		}
	})
}

func TestALargeBacklogGivesWayBeforeASmallOne(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	onSmallVolumes(t, 2, func(c *finiteCluster) {
		large, small := c.addReader(pausedWebhook, "large"), c.addReader(pausedWebhook, "small")
		c.must(c.offer(small.prefix, 1, 100, 100))
		c.must(c.offer(large.prefix, 100, largeEvents, largeEvent))
		c.runFor(overADay)
		c.leave(1.7)
		time.Sleep(2 * spaceWithin)
		if c.wantNoLoss(small); c.catchUp(large) == 0 {
			c.Error("the large backlog lost nothing")
		}
	})
}

func TestAStuckConsumerOnAShortDiskStopsOnlyItsOwnTopics(t *testing.T) {
	onSmallVolumes(t, 1, func(c *finiteCluster) {
		stuck, recent := c.addReader(abandonedConsumer, "stuck"), c.addReader(abandonedConsumer, "recent")
		c.must(c.offer(stuck.prefix, 0, 20, 100))
		c.leave(1.8)
		for _, d := range []time.Duration{overADay, 20 * overADay} {
			c.stopFor(d)
			time.Sleep(time.Second)
			c.wantOffer(stuck.prefix, protocol.BacklogFull)
			c.wantOffer(recent.prefix, "")
			c.wantNoLoss(recent)
		}
		time.Sleep(spaceWithin)
		if got := c.warnings(); !strings.Contains(got, "refuse publishes") {
			c.Errorf("got the warnings %q, want one about the refusals", got)
		}
		c.wantNoLoss(stuck)
		c.wantOffer(stuck.prefix, "")
	})
}

func TestAClusterThatStartsOnFullDisksCutsAnOldBacklog(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	onSmallVolumes(t, 1, func(c *finiteCluster) {
		r := c.addReader(disabledWebhook, "a")
		c.must(c.offer(r.prefix, 100, largeEvents, largeEvent))
		c.leave(0.5)
		c.stopFor(overADay)
		time.Sleep(spaceWithin)
		c.wantOffer(r.prefix, "")
		c.catchUp(r)
	})
}

func TestTheRemediesForABacklogFreeFullDisks(t *testing.T) {
	if testing.Short() {
		t.Skip("writes a backlog for each remedy")
	}
	remedies := map[string]func(*finiteCluster, *accountedReader){
		"let it catch up": func(c *finiteCluster, r *accountedReader) { c.wantNoLoss(r); c.runFor(overADay) },
		"add disk space":  func(c *finiteCluster, _ *accountedReader) { c.removeForeignFiles() },
		"--max-age": func(c *finiteCluster, _ *accountedReader) {
			c.putPolicy(protocol.Policy{Pattern: "app.**", MaxAge: "1s"})
		},
		"delete it": func(c *finiteCluster, r *accountedReader) {
			remove := c.api.Admin().DeleteWebhook
			if r.kind.isConsumer() {
				remove = c.api.Admin().DeleteConsumer
			}
			c.must(remove(c.Context(), r.id))
			c.readers = nil
			c.runFor(overADay)
		},
	}
	for remedy, follow := range remedies {
		for _, kind := range []readerKind{pausedWebhook, abandonedConsumer} {
			t.Run(remedy+"/"+string(kind), func(t *testing.T) {
				onSmallVolumes(t, 1, func(c *finiteCluster) {
					r := c.addReader(kind, "a")
					c.must(c.offer(r.prefix, 100, largeEvents, largeEvent))
					time.Sleep(spaceWithin)
					c.leave(0.6)
					time.Sleep(spaceWithin)
					if c.wantOffer("other", protocol.DiskFull); !c.isNamedAsLargest(r) || !strings.Contains(c.warnings(), remedy) {
						c.Errorf("got the warnings %q, want the reader and that remedy", c.warnings())
					}
					follow(c, r)
					time.Sleep(spaceWithin)
					c.wantOffer("other", "")
					for _, r := range c.readers {
						c.catchUp(r)
					}
				})
			})
		}
	}
}
