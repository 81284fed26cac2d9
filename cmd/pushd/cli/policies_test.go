package cli

import (
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/retention"
)

// beyondDefault is more events than a topic keeps by default.
const beyondDefault = retention.DefaultEvents + 200

// policyUser works with one node, through commands and the API.
type policyUser struct {
	*client.Client

	t *testing.T
}

func newPolicyUser(t *testing.T) policyUser {
	t.Helper()
	server := startNode(t)
	t.Setenv("PUSHD_SERVER", server)
	cl, err := client.New(client.Options{Servers: []string{server}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cl.Close() })
	return policyUser{cl, t}
}

func (u policyUser) publish(topic string, events int) {
	u.t.Helper()
	for batch := range slices.Chunk(slices.Repeat([]client.Event{{Topic: topic}}, events), 1000) {
		if _, err := u.PublishBatch(u.t.Context(), batch); err != nil {
			u.t.Fatal(err)
		}
	}
}

func (u policyUser) put(p protocol.Policy) {
	u.t.Helper()
	if _, err := u.Admin().PutPolicy(u.t.Context(), p); err != nil {
		u.t.Error(err)
	}
}

// wantEvents checks the number of a topic's events, and returns the policy that it reports.
func (u policyUser) wantEvents(topic string, want uint64) protocol.Policy {
	u.t.Helper()
	info, err := u.Admin().Topic(u.t.Context(), topic)
	if err != nil || info.Events != want {
		u.t.Fatalf("%s: got %d events and %v, want %d", topic, info.Events, err, want)
	}
	return *info.Policy
}

func TestAnOmittedLimitDeletesNothing(t *testing.T) {
	u := newPolicyUser(t)
	wantRun(t, "policies set room.* --presence log", exitOK)
	wantRun(t, "policies set room.** --max-age 30d --max-events 1000000", exitOK)
	u.publish("room.1", beyondDefault)
	u.put(protocol.Policy{Pattern: "room.**", MaxAge: "2160h"})
	u.put(protocol.Policy{Pattern: "room.1", Presence: "off"})
	reported := u.wantEvents("room.1", beyondDefault)
	if want := (protocol.Policy{Pattern: "room.1", MaxAge: "2160h", MaxEvents: 1e6, MaxBytes: retention.DefaultBytes, Presence: "off"}); reported != want {
		t.Errorf("got the policy %+v, want %+v", reported, want)
	}
	u.put(reported)
	u.wantEvents("room.1", beyondDefault)

	wantRun(t, "policies set room.1 --max-events default", exitUsage, "deletes 200 events of room.1")
	wantRun(t, "policies set room.1 --max-events default --force", exitOK)
	u.wantEvents("room.1", retention.DefaultEvents)
	u.put(protocol.Policy{Pattern: "room.1", MaxEvents: 3})
	u.wantEvents("room.1", 3)
}

func TestARaisedLimitDropsJobsOnlyIfItsPolicySaysSo(t *testing.T) {
	u := newPolicyUser(t)
	wantRun(t, "policies set jobs.* --max-events 10100", exitOK)
	wantRun(t, "consumers add w jobs.*", exitOK, "a topic refuses publishes at 1 GiB (jobs.*)")
	u.publish("jobs.a", beyondDefault)
	u.put(u.wantEvents("jobs.a", beyondDefault))
	u.wantEvents("jobs.a", beyondDefault)

	wantRun(t, "policies set jobs.* --when-full drop", exitUsage, "including 100 unfinished events of consumer w")
	wantRun(t, "policies set jobs.* --when-full drop --force", exitOK)
	u.wantEvents("jobs.a", 10100)
	wantRun(t, "policies set jobs.latest --max-events 1", exitOK)
	u.publish("jobs.latest", 3)
	u.wantEvents("jobs.latest", 1)
}

func TestConcurrentRequestsKeepEachOthersLimits(t *testing.T) {
	u := newPolicyUser(t)
	for pattern := range strings.FieldsSeq("a b c d e") {
		var requests sync.WaitGroup
		for _, p := range []protocol.Policy{{MaxAge: "720h"}, {MaxEvents: 1e6}, {MaxBytes: 1e9}} {
			p.Pattern = pattern
			requests.Go(func() { u.put(p) })
		}
		requests.Wait()
		wantRun(t, "policies -o ndjson", exitOK, `{"pattern":"`+pattern+`","max_age":"720h","max_events":1000000,"max_bytes":1000000000}`)
	}
}

func TestARestoreKeepsTheMeaningOfPolicies(t *testing.T) {
	u, file := newPolicyUser(t), filepath.Join(t.TempDir(), "snapshot")
	u.put(protocol.Policy{Pattern: "a.b.inherits", Presence: "log"})
	u.put(protocol.Policy{Pattern: "a.b.latest", MaxEvents: 1})
	u.put(protocol.Policy{Pattern: "a.b.drops", MaxEvents: 20000, WhenFull: protocol.WhenFullDrop})
	u.put(protocol.Policy{Pattern: "a.b.*", MaxAge: "720h", MaxEvents: 50000})
	u.put(protocol.Policy{Pattern: "a.**", MaxEvents: 7, WhenFull: protocol.WhenFullReject})
	u.publish("a.b.inherits", 1)
	mustPushd(t, "", "snapshot", "save", file)
	want := mustPushd(t, "", "policies")

	restored := newPolicyUser(t)
	restored.put(protocol.Policy{Pattern: "a.**", MaxEvents: 7, WhenFull: protocol.WhenFullReject}) // from which a PUT would copy
	mustPushd(t, "", "snapshot", "restore", file)
	if got := mustPushd(t, "", "policies"); got != want {
		t.Errorf("got the policies\n%swant\n%s", got, want)
	}
}
