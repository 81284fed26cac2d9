package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// backupOf writes a backup in which each mention of a topic is an event of an age.
func backupOf(t *testing.T, age time.Duration, policies []protocol.Policy, topics ...string) string {
	t.Helper()
	path, offsets := filepath.Join(t.TempDir(), "all.snapshot"), map[string]uint64{}
	b, _ := wire.AppendSnapshotHead(nil, &wire.SnapshotHead{ClusterID: path, Partitions: 1, Policies: policies})
	for _, topic := range topics {
		offsets[topic]++
		b = wire.AppendSnapshotEvent(b, &protocol.Event{Topic: topic, Epoch: 1, Offset: offsets[topic], Time: time.Now().Add(-age).UnixNano(), Data: []byte("x")})
	}
	if err := os.WriteFile(path, wire.AppendSnapshotEnd(b, uint64(len(topics))), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// addPausedWebhook returns the id of a new webhook whose endpoint accepts everything.
func addPausedWebhook(t *testing.T, topic string) string {
	t.Helper()
	endpoint := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(endpoint.Close)
	var w protocol.Webhook
	if err := json.Unmarshal([]byte(mustPushd(t, "", "webhooks", "add", endpoint.URL, topic, "--no-verify", "-o", "json")), &w); err != nil {
		t.Fatal(err)
	}
	mustPushd(t, "", "webhooks", "pause", w.ID)
	return w.ID
}

func TestARestoreFindsAConflictBeforeItsFirstWrite(t *testing.T) {
	t.Setenv("PUSHD_SERVER", startNode(t))
	backup := backupOf(t, 0, []protocol.Policy{{Pattern: "first", MaxEvents: 5}}, "first", "last")
	mustPushd(t, "", "publish", "last", "x")
	if code, _, talk := pushd("", "snapshot", "restore", backup); code != exitFailed || !strings.Contains(talk, "topics rm last") {
		t.Errorf("got exit code %d and %q, want a conflict", code, talk)
	}
	if out := mustPushd(t, "", "topics") + mustPushd(t, "", "policies"); strings.Contains(out, "first") {
		t.Errorf("got %s, want neither the topic nor its policy", out)
	}
	mustPushd(t, "", "snapshot", "restore", backup, "--topic", "first")
	mustPushd(t, "", "topics", "rm", "last", "--force")
	if out := mustPushd(t, "", "snapshot", "restore", backup); out != "RESTORED\n2\n" {
		t.Errorf("got %q, want the restore resumed", out)
	}
}

func TestARestoreSkipsTheStateTopicsThatAClusterHas(t *testing.T) {
	t.Setenv("PUSHD_SERVER", startNode(t))
	mustPushd(t, "", "snapshot", "restore", backupOf(t, 0, nil, "$webhook.state", "$presence.a"))
	backup := backupOf(t, 0, nil, "a", "$webhook.state", "$consumer.state", "$webhook.state", "$consumer.state", "b")
	if out := mustPushd(t, "", "snapshot", "restore", backup); out != "RESTORED\n4\n" {
		t.Errorf("got %q, want the 4 events of the other topics", out)
	}
	_, _, talk := pushd("", "snapshot", "restore", backupOf(t, 0, nil, "$presence.a"))
	if !strings.Contains(talk, "nothing was restored") || strings.Contains(talk, "topics rm") {
		t.Errorf("another system topic: got %q, want a refusal that does not advise deleting it", talk)
	}
}

func TestARestoreSaysWhatItRepeatsDeletesAndCannotKeep(t *testing.T) {
	t.Setenv("PUSHD_SERVER", startNode(t))
	hook := addPausedWebhook(t, "*.1")
	mustPushd(t, "", "consumers", "add", "shipping", "orders.*")
	mustPushd(t, "", "consumers", "add", "unrelated", "orders.*.paid")
	mustPushd(t, "1\n2\n3\n", "publish", "--lines", "audit.new")
	policies := []protocol.Policy{{Pattern: "audit.*", MaxAge: "48h", MaxEvents: 1}}
	backup := backupOf(t, 25*time.Hour, policies, "orders.1", "orders.2", "audit.old")
	wantRun(t, "snapshot restore "+backup, exitUsage, "policies delete 2 events of audit.new, now kept by the defaults", "needs --force")
	wantRun(t, "topics info orders.1", exitNotFound)
	code, _, talk := pushd("", "snapshot", "restore", backup, "--force")
	for _, want := range []string{"to consumer shipping, webhook " + hook + ";", "2 events older than max_age", "dead letters at once", "policies delete 2 events of audit.new"} {
		if code != exitOK || !strings.Contains(talk, want) {
			t.Errorf("got exit code %d and %q, want 0 and %q", code, talk, want)
		}
	}
}
