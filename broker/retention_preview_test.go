package broker

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
)

func (f *viewFixture) storedEvents() (events uint64) {
	time.Sleep(time.Second) // for the leader's trims
	for _, topic := range f.p.List("", "", "", 100) {
		events += topic.Events
	}
	return events
}

func TestAPreviewCountsWhatTheChangeThenRemoves(t *testing.T) {
	for name, c := range map[string]struct {
		policy             protocol.Policy
		events, unfinished uint64
	}{
		"a count":              {protocol.Policy{Pattern: "*.a", MaxEvents: 2}, 16, 4},
		"a count that rejects": {rejecting("*.a", 2, 0), 12, 0},
		"a size":               {protocol.Policy{Pattern: "*.a", MaxBytes: 1}, 18, 5},
		"a size that rejects":  {rejecting("*.a", 0, 1), 13, 0},
		"an age":               {protocol.Policy{Pattern: "log.*", MaxAge: "30s"}, 7, 0},
		"a raised count":       {protocol.Policy{Pattern: "*.a", MaxEvents: 20_000}, 0, 0},
		"a wider policy":       {protocol.Policy{Pattern: "kept.**", MaxEvents: 1}, 0, 0},
	} {
		inHeldFixture(t, []string{"jobs.*"}, func(t *testing.T, f *viewFixture) {
			f.change(upgrade)
			f.put(protocol.Policy{Pattern: "kept.a"})
			f.add("jobs.a", 10)
			f.add("kept.a", 10)
			f.add("log.a", 7)
			time.Sleep(time.Minute)
			f.add("log.a", 3)
			f.finish(1, 4)
			before := f.storedEvents()
			got, err := f.PolicyLoss(t.Context(), []catalog.PolicyEdit{{Policy: c.policy}})
			f.put(c.policy)
			if removed := before - f.storedEvents(); err != nil || got.Events != c.events || got.Unfinished != c.unfinished || removed != c.events {
				t.Errorf("%s: got %+v, %v, and %d removed, want %d with %d unfinished", name, got, err, removed, c.events, c.unfinished)
			}
		})
	}
}

func TestAPreviewAddsUpAllPartitionsByPolicyOnEveryKindOfNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const many = 34_000 // more than one step in each partition
		f := newFixture(t, 2, protocol.Policy{Pattern: "t.beta.**", MaxEvents: 100_000})
		defer f.Close()
		var batch []protocol.Publish
		for i := range 2 * many {
			batch = append(batch, protocol.Publish{Event: protocol.Event{Topic: fmt.Sprint("t.", i/2, ".logs.a")}})
		}
		for topic := range strings.FieldsSeq("t.beta.logs.a t.beta.logs.a t.beta.logs.a t.beta.docs.a t.beta.docs.a u u") {
			batch = append(batch, protocol.Publish{Event: protocol.Event{Topic: topic}})
		}
		for part := range slices.Chunk(batch, 1000) {
			for _, r := range f.PublishBatch(t.Context(), part) {
				f.check(r.Err)
			}
		}
		edits := []catalog.PolicyEdit{{Policy: protocol.Policy{Pattern: "u", MaxEvents: 1}}, {Policy: protocol.Policy{Pattern: "t.*.logs.**", MaxEvents: 1}}}
		edge, _ := newEdge(t, f)
		defer edge.Close()
		if _, err := edge.PolicyLoss(t.Context(), edits); protocol.CodeOf(err) != protocol.UpgradePending {
			t.Errorf("got %v before the upgrade, want upgrade_pending", err)
		}
		upgraded := *f.catalog.Load()
		upgraded.Protocol = upgrade.Protocol
		edge.SetCatalog(&upgraded)
		want := protocol.PolicyPreview{
			Events: many + 3, Topics: many + 2, FirstTopic: "t.0.logs.a",
			From: []protocol.PolicyEvents{{Events: many + 1, Topics: many + 1}, {Pattern: "t.beta.**", Events: 2, Topics: 1}},
		}
		for name, node := range map[string]*fixture{"storage": f, "edge": edge} {
			if got, err := node.PolicyLoss(t.Context(), edits); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%s: got %+v, %v, want %+v", name, got, err, want)
			}
		}
	})
}
