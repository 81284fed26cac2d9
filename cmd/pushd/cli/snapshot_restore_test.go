package cli

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// releasedBackup writes a backup of 8 partitions with events that publishers may not send, and returns them.
func releasedBackup(t *testing.T) (path string, events map[string]protocol.Event) {
	payloads := []string{"{\"name\":\"caf\xe9\"}", strings.Repeat("[", 600) + strings.Repeat("]", 600), "1"}
	b, _ := wire.AppendSnapshotHead(nil, &wire.SnapshotHead{ClusterID: "c", Partitions: 8})
	events = map[string]protocol.Event{}
	begin := time.Now().Add(-time.Hour)
	for topic := range 8 {
		for i, data := range payloads {
			e := protocol.Event{
				Topic: fmt.Sprint("t", topic), Epoch: 1, Offset: uint64(i + 1), ID: fmt.Sprint(topic, "-", i),
				Time: begin.Add(time.Duration(i*8+topic) * time.Second).Truncate(time.Second).UnixNano(), ContentType: "application/json", Data: []byte(data),
				Headers: []protocol.Header{{Name: "ce-time", Value: "yesterday"}},
			}
			if topic == 0 && i == 2 {
				e.Data = bytes.Repeat([]byte("1"), protocol.DefaultEventBytes+1)
			}
			events[e.ID], b = e, wire.AppendSnapshotEvent(b, &e)
		}
	}
	path = filepath.Join(t.TempDir(), "released.snapshot")
	if err := os.WriteFile(path, wire.AppendSnapshotEnd(b, uint64(len(events))), 0o600); err != nil {
		t.Fatal(err)
	}
	return path, events
}

func TestARestoreIntoFewerPartitionsKeepsEveryPayloadAndTime(t *testing.T) {
	server := startNode(t)
	path, want := releasedBackup(t)
	mustPushd(t, "", "snapshot", "restore", path, "--server", server)
	mustPushd(t, "", "snapshot", "save", path, "--server", server)
	saved, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	err = wire.ReadSnapshot(bytes.NewReader(saved), func(p wire.SnapshotPart) error {
		if e := p.Event; e != nil {
			if w := want[e.ID]; e.Time != w.Time || !bytes.Equal(e.Data, w.Data) {
				t.Errorf("%s: got %.20q at %d, want %.20q at %d", e.ID, e.Data, e.Time, w.Data, w.Time)
			}
			delete(want, e.ID)
		}
		return nil
	})
	if err != nil || len(want) > 0 {
		t.Errorf("%d events are missing, error %v", len(want), err)
	}
}

func TestARestoreReportsChangedTimes(t *testing.T) {
	server := startNode(t)
	path, _ := releasedBackup(t)
	mustPushd(t, "", "publish", "t1", "newer", "--server", server)
	mustPushd(t, "", "topics", "rm", "t1", "--force", "--server", server)
	if code, _, talk := pushd("", "snapshot", "restore", path, "--topic", "t1", "--server", server); code != 0 || !strings.Contains(talk, "3 events got a new time") {
		t.Errorf("got exit %d and %q, want a warning about 3 events", code, talk)
	}
}
