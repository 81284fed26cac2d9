package cli

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/retention"
)

// Messages about a backlog advise 'pushctl policies set'. Package node tests their other remedies.
func TestRaisingALimitLosesNoUnfinishedEvent(t *testing.T) {
	if testing.Short() {
		t.Skip("stores 30,000 events")
	}
	const backlog = retention.DefaultEvents + 200
	server := startNode(t)
	t.Setenv("PUSHD_SERVER", server)
	cl, err := client.New(client.Options{Servers: []string{server}})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	mustPushd(t, "", "consumers", "add", "mailer", "jobs.*", "*.wide")
	addPausedWebhook(t, "hooks.*")
	for _, topic := range []string{"jobs.a", "any.wide", "hooks.a"} {
		for batch := range slices.Chunk(slices.Repeat([]client.Event{{Topic: topic}}, backlog), 1000) {
			if _, err := cl.PublishBatch(t.Context(), batch); err != nil {
				t.Fatal(err)
			}
		}
		for _, flag := range []string{"--max-events=10000", "--max-events=10100", "--max-bytes=2GiB", "--max-age=30d"} {
			code, _, talk := pushd("", "policies", "set", topic, flag)
			info, err := cl.Admin().Topic(t.Context(), topic)
			if code != exitOK || strings.Contains(talk, "delete") || err != nil || info.Events != backlog {
				t.Errorf("%s %s: got exit code %d, %q, %d events, %+v and %v, want all events held", topic, flag, code, talk, info.Events, info.Policy, err)
			}
			mustPushd(t, "", "policies", "rm", topic)
		}
	}
}

func TestRaisingTheLimitOfAFullTopicResumesPublishing(t *testing.T) {
	t.Setenv("PUSHD_SERVER", startNode(t))
	mustPushd(t, "", "consumers", "add", "mailer", "jobs")
	mustPushd(t, "", "policies", "set", "jobs", "--max-events", "2", "--when-full", "reject")
	mustPushd(t, "1\n2\n", "publish", "--lines", "jobs")
	if out := mustPushd(t, "", "consumers"); !strings.Contains(out, "is full") || !strings.Contains(out, "raise the limit with 'pushctl policies set'") {
		t.Errorf("got %s, want the advice to raise the limit", out)
	}
	mustPushd(t, "", "policies", "set", "jobs", "--max-events", "3")
	mustPushd(t, "", "publish", "jobs", "3")
	if out := mustPushd(t, "", "consumers", "-o", "ndjson"); !strings.Contains(out, `"events":3,`) {
		t.Errorf("got %s, want a lag of 3", out)
	}
}

func TestRaisingTheLimitOfDeadLettersKeepsTheirOtherLimits(t *testing.T) {
	t.Setenv("PUSHD_SERVER", startNode(t))
	for _, topic := range []string{"$consumer.dead.mailer", "$webhook.dead.wh_1"} {
		out := mustPushd(t, "", "policies", "set", topic, "--max-bytes", "2GiB", "-o", "ndjson")
		if want := fmt.Sprintf(`"max_age":"336h","max_events":%d,`, uint64(retention.UnlimitedCount)); !strings.Contains(out, want) {
			t.Errorf("got %s, want %s", out, want)
		}
	}
}
