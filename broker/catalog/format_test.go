package catalog_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/internode"
)

const (
	storedPolicy  = `{"pattern":"a.*","max_age":"1h","max_events":2,"max_bytes":3,"presence":"log"}`
	storedWebhook = `{"ID":"wh_1","Revision":1,"Epoch":2,"Created":"2026-01-02T03:04:05Z","Spec":{"url":"https://example.com","topics":["a"],"types":["t"],` +
		`"ordering":"ordered","format":"raw","concurrency":4,"rate":5,"headers":{"A":"b"},"max_attempts":6,"max_age":"7h","description":"d"},` +
		`"Secrets":[{"Sealed":"AQ==","Until":"2026-02-02T03:04:05Z"}],"Verified":true,"Paused":true,"Disabled":"gone","MaxRate":8}`
	storedFields = `"ClusterID":"c~1.ab","CursorKey":"a2V5","Origins":true,"Partitions":[["2"]],` +
		`"Nodes":{"1":{"Name":"n1","Zone":"z","Role":"full","Leaving":true},"2":{"Name":"n2","Zone":"","Role":""}},` +
		`"Policies":[` + storedPolicy + `],"Removed":["3"],"Webhooks":[` + storedWebhook + `],"WebhookKey":"f"}`
)

// storedLog has every command and key of format version 1.
var storedLog = []string{
	`{"create":{"ClusterID":"c","CursorKey":"a2V5","Origins":true,"Partitions":1,"Node":{"ID":"1","Name":"n1","Zone":"z","Role":"full"}}}`,
	`{"put_node":{"ID":"2","Name":"n2"}}`, `{"put_node":{"ID":"3","Name":"n3"}}`, `{"put_node":{"ID":"4","Name":"n4"}}`,
	`{"remove_node":{"ID":"4","MayReturn":true}}`,
	`{"recover":{"ClusterID":"c~1.ab","Partitions":[["1"]],"Survivors":["1","2"]}}`,
	`{"set_replicas":{"Partition":0,"Replicas":["2"]}}`, `{"leave_node":{"ID":"1"}}`,
	`{"put_policy":{"Policy":` + storedPolicy + `}}`, `{"delete_policy":{"Pattern":"b"}}`,
	`{"put_webhook":{"Webhook":` + storedWebhook + `}}`, `{"delete_webhook":{"ID":"wh_2"}}`, `{"without_webhook":{"ID":"wh_2"}}`,
	`{"set_webhook_key":{"Fingerprint":"f"}}`,
}

func TestStoredLogsAndSnapshotsOpenWhole(t *testing.T) {
	const want = `{"version":4,` + storedFields + "\n"
	replayed, unversioned, versioned := catalog.NewStateMachine(), catalog.NewStateMachine(), catalog.NewStateMachine()
	for i, entry := range storedLog {
		if err := replayed.Apply(uint64(i+1), []byte(entry)); err != nil {
			t.Fatalf("%s: %v", entry, err)
		}
	}
	if err := errors.Join(unversioned.Restore(strings.NewReader("{"+storedFields), ""), versioned.Restore(strings.NewReader(`{"version":1,`+storedFields), "")); err != nil {
		t.Fatal(err)
	}
	for _, m := range []*catalog.StateMachine{replayed, unversioned, versioned} {
		var got strings.Builder
		s, err := m.Snapshot()
		if err != nil || s.Persist(&got) != nil || got.String() != want {
			t.Errorf("got %s (%v), want %s", &got, err, want)
		}
	}
}

func TestTheCatalogStopsAtDataOfANewerVersion(t *testing.T) {
	for _, text := range []string{`{"split":{}}`, `{"version":6}`, `{"put_node":{"ID":"1","Rack":"r"}}`, `{"Policies":[{"pattern":"a","hold":true}]}`} {
		m := catalog.NewStateMachine()
		applied, _ := m.Apply(1, []byte(text)).(error)
		later, _ := m.Apply(2, []byte(storedLog[0])).(error)
		_, snapshot := m.Snapshot()
		restored := catalog.NewStateMachine().Restore(strings.NewReader(text), "")
		for what, err := range map[string]error{"Apply": applied, "the next Apply": later, "Snapshot": snapshot, "Err": m.Err(), "Restore": restored} {
			if !errors.Is(err, catalog.ErrNewer) {
				t.Errorf("%s after %s: got %v, want ErrNewer", what, text, err)
			}
		}
	}
}

func TestAMalformedEntryIsRefusedWithoutStopping(t *testing.T) {
	m := catalog.NewStateMachine()
	for _, text := range []string{``, `{`, `{}`, `{"put_webhook":{}}`} {
		if refused := m.Apply(1, []byte(text)); refused == nil || m.Err() != nil {
			t.Errorf("%q: got %v and Err %v, want only a refusal", text, refused, m.Err())
		}
	}
}

func TestOnlyAnUpgradeNeedsTheNewestVersion(t *testing.T) {
	m := catalog.NewStateMachine()
	for i, step := range []struct {
		command  catalog.Command
		version  string
		upgraded bool
	}{
		{catalog.CreateCluster{ClusterID: "c", Partitions: 1, Node: catalog.PutNode{ID: "1"}}, `{"version":4,`, false},
		{catalog.PutPolicy{Policy: protocol.Policy{Pattern: "a", WhenFull: protocol.WhenFullReject}}, `{"version":4,`, false},
		{catalog.Upgrade{Protocol: internode.Protocol}, `{"version":5,`, true},
		{catalog.Upgrade{Protocol: internode.PreviousProtocol}, `{"version":5,`, true},
	} {
		entry := step.command.Encode()
		m.Apply(uint64(i+1), entry)
		var saved strings.Builder
		s, err := m.Snapshot()
		if err != nil || s.Persist(&saved) != nil || !strings.HasPrefix(saved.String(), step.version) || !strings.HasPrefix(string(entry), step.version) {
			t.Errorf("got the entry %s and the snapshot %s (%v), want both to begin with %s", entry, &saved, err, step.version)
		}
		restored := catalog.NewStateMachine()
		err = restored.Restore(strings.NewReader(saved.String()), "")
		if got := restored.Current().Upgraded(); err != nil || got != step.upgraded {
			t.Errorf("after %s: got upgraded %v (%v), want %v", entry, got, err, step.upgraded)
		}
	}
}

func TestARequestForProofHasTheBytesThatThePreviousReleaseRecognizes(t *testing.T) {
	const want = `{"without_webhook":{"ID":"commit"}}`
	if got := (catalog.WithoutWebhook{ID: "commit"}).Encode(); string(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
