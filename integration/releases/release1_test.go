package releases

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/harness"
)

// The data folders of three nodes of release 1, what these nodes answered, and a snapshot that was saved there.
const (
	release1Folders  = "../testdata/release-1/nodes.tar.gz"
	release1Answers  = "../testdata/release-1/answers.json"
	release1Snapshot = "../testdata/release-1/saved.snapshot"
)

// release1 is what release1Answers holds.
type release1 struct {
	Commit  string         `json:"commit"`  // that it was built from
	Webhook string         `json:"webhook"` // has two events to deliver
	Answers map[string]any `json:"answers"` // by request
}

func TestEveryBuildOpensTheDataOfRelease1(t *testing.T) {
	harness.Smoke(t)
	t.Parallel()
	harness.NotShort(t)
	nodes := openRelease1(t, harness.Binary)
	old := readRelease1(t)
	for _, p := range nodes {
		old.check(p)
	}
	r := harness.NewReceiver(t, nil)
	if status := nodes[1].WebhookCall("PATCH", "/"+old.Webhook, fmt.Sprintf(`{"url":%q}`, r.Server.URL), nil); status != http.StatusOK {
		t.Fatalf("change the webhook: got %d, want 200", status)
	}
	if status := nodes[1].WebhookCall("POST", "/"+old.Webhook+"/resume", "", nil); status >= 300 {
		t.Fatalf("resume the webhook: got %d", status)
	}
	nodes[2].Store("old.hook", "6")
	r.Wait("what the webhook had not delivered", harness.AtLeast(3))
	if events, _, _ := harness.Summed(r.Drained(nodes[1], old.Webhook)); len(events) != 3 || !events["old.hook/4"] || !events["old.hook/5"] || !events["old.hook/6"] {
		t.Errorf("the webhook delivered %v, want the events 4, 5 and 6", events)
	}

	fresh := harness.StartNode(t, "fresh")
	harness.MustRun(t, "snapshot", "restore", release1Snapshot, "--server", fresh.URL(""))
	request := aged.EventsOf("old.kinds", "earliest")
	aged.WantKept(t, request+" of the restored snapshot", old.Answers[request], fresh.Answer(request))
}

func readRelease1(t *testing.T) (old release1) {
	t.Helper()
	text, err := os.ReadFile(release1Answers)
	if err == nil {
		err = json.Unmarshal(text, &old)
	}
	if err != nil {
		t.Fatal(err)
	}
	return old
}

// openRelease1 starts a program on copies of the three folders.
func openRelease1(t *testing.T, program string) []*harness.Process {
	t.Helper()
	dir := t.TempDir()
	aged.UnpackNodes(t, release1Folders, dir)
	nodes := harness.NewNodes(t, 3, harness.OpenFlags...)
	for _, p := range nodes {
		p.Dir, p.Program = filepath.Join(dir, p.Name), program
		p.Start()
	}
	for _, p := range nodes {
		p.WaitReady()
		p.WaitReplicas(3)
	}
	return nodes
}

// check asks a node again, and wants to find everything that the release had.
func (old release1) check(p *harness.Process) {
	p.T.Helper()
	for request, want := range old.Answers {
		aged.WantKept(p.T, p.Name+": "+request, want, p.Answer(request))
	}
}
