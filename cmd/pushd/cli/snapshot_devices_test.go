package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// backupWithDevices writes a backup in which the topics user.1 and other have an event and devices.
func backupWithDevices(t *testing.T) (path string) {
	policies := []protocol.Policy{{Pattern: "$webpush.devices.**", MaxEvents: 1}, {Pattern: "$webpush.retry.**", MaxEvents: 1_000_000}}
	b, _ := wire.AppendSnapshotHead(nil, &wire.SnapshotHead{ClusterID: "c", Partitions: 1, Policies: policies})
	topics := []string{"user.1", "other", "$webpush.devices.user.1", "$webpush.devices.other", "$webpush.retry.apple"}
	for _, topic := range topics {
		b = wire.AppendSnapshotEvent(b, &protocol.Event{Topic: topic, Epoch: 1, Offset: 1, Time: time.Now().UnixNano(), ContentType: "application/json", Data: []byte("{}")})
	}
	path = filepath.Join(t.TempDir(), "devices.snapshot")
	if err := os.WriteFile(path, wire.AppendSnapshotEnd(b, uint64(len(topics))), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func wantNames(t *testing.T, out string, names map[string]bool) {
	t.Helper()
	for name, want := range names {
		if strings.Contains(out, name) != want {
			t.Errorf("got %s\nwant %s in it: %v", out, name, want)
		}
	}
}

func TestDevicesAreSavedAndRestoredWithTheirTopics(t *testing.T) {
	from, to, path := startNode(t), startNode(t), backupWithDevices(t)
	mustPushd(t, "", "snapshot", "restore", path, "--server", from)
	mustPushd(t, "", "snapshot", "save", path, "--server", from)
	wantNames(t, mustPushd(t, "", "snapshot", "inspect", path), map[string]bool{"$webpush.devices.user.1": true, "$webpush.retry.apple": true})

	mustPushd(t, "", "snapshot", "restore", path, "--topic", "user.*", "--server", to)
	wantNames(t, mustPushd(t, "", "topics", "--server", to), map[string]bool{"$webpush.devices.user.1": true, "other": false, "retry": false})
	wantNames(t, mustPushd(t, "", "policies", "--server", to), map[string]bool{"$webpush.devices.**": true, "retry": false})

	mustPushd(t, "", "topics", "rm", "user.1", "--force", "--server", from) // its devices stay, and are no conflict
	mustPushd(t, "", "snapshot", "restore", path, "--topic", "user.1", "--server", from)
}
