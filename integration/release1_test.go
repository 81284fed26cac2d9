package integration

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/cmd/pushd/node"
	"github.com/pushd/pushd/protocol/client"
)

// writeRelease1 is for the day of the release only. From then on the data stays as it is:
//
//	go test ./integration -run BuildOpensTheDataOfRelease1 -write-release-1
var writeRelease1 = flag.Bool("write-release-1", false, "write the data of release 1 in testdata anew, with this build")

// The data folders of three nodes of release 1, what these nodes answered, and a snapshot that was saved there.
const (
	release1Folders  = "testdata/release-1/nodes.tar.gz"
	release1Answers  = "testdata/release-1/answers.json"
	release1Snapshot = "testdata/release-1/saved.snapshot"
)

// release1 is what release1Answers holds.
type release1 struct {
	Commit  string         `json:"commit"`  // that it was built from
	Webhook string         `json:"webhook"` // has two events to deliver
	Answers map[string]any `json:"answers"` // by request
}

func TestEveryBuildOpensTheDataOfRelease1(t *testing.T) {
	t.Parallel()
	notShort(t)
	if *writeRelease1 {
		makeRelease1(t)
	}
	nodes := openRelease1(t, binary)
	old := readRelease1(t)
	for _, p := range nodes {
		old.check(p)
	}
	r := newReceiver(t, nil)
	if status := nodes[1].webhookCall("PATCH", "/"+old.Webhook, fmt.Sprintf(`{"url":%q}`, r.server.URL), nil); status != http.StatusOK {
		t.Fatalf("change the webhook: got %d, want 200", status)
	}
	if status := nodes[1].webhookCall("POST", "/"+old.Webhook+"/resume", "", nil); status >= 300 {
		t.Fatalf("resume the webhook: got %d", status)
	}
	nodes[2].store("old.hook", "6")
	r.wait("what the webhook had not delivered", atLeast(3))
	if events, _, _ := summed(r.drained(nodes[1], old.Webhook)); len(events) != 3 || !events["old.hook/4"] || !events["old.hook/5"] || !events["old.hook/6"] {
		t.Errorf("the webhook delivered %v, want the events 4, 5 and 6", events)
	}

	fresh := startNode(t, "fresh")
	mustRun(t, "snapshot", "restore", release1Snapshot, "--server", fresh.url(""))
	request := eventsOf("old.kinds", "earliest")
	wantKept(t, request+" of the restored snapshot", old.Answers[request], fresh.answer(request))
}

// TestRelease1AndThisBuildServeTogether upgrades a cluster of release 1 node by node, and takes the first one back
// once, while publishers and readers go on. The release is built from the repository's history.
func TestRelease1AndThisBuildServeTogether(t *testing.T) {
	if !longChaos() {
		t.Skip("builds another release; PUSHD_CHAOS=long runs it")
	}
	old := readRelease1(t)
	program := buildCommit(t, old.Commit)
	nodes := openRelease1(t, program)
	steps := []*process{nodes[0], nodes[0], nodes[0], nodes[1], nodes[2]}
	rollUnderLoad(t, nodes, steps, func(step int, p *process) {
		if p.program = binary; step == 1 {
			p.program = program
		}
		p.serve()
		p.waitReplicas(3)
	})
	for _, p := range nodes {
		old.check(p)
	}
}

// buildCommit builds the program of an earlier state of the repository.
func buildCommit(t *testing.T, commit string) string {
	t.Helper()
	dir := t.TempDir()
	if err := exec.Command("git", "-C", "..", "cat-file", "-e", commit).Run(); err != nil {
		t.Skipf("this checkout lacks the history back to %s: %v", commit, err)
	}
	script := `git -C .. archive "$1" | tar -x -C "$2" && cd "$2" && go build -o release ./cmd/pushd`
	if out, err := exec.Command("sh", "-ec", script, "sh", commit, dir).CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", commit, err, out)
	}
	return filepath.Join(dir, "release")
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
func openRelease1(t *testing.T, program string) []*process {
	t.Helper()
	dir := t.TempDir()
	unpackNodes(t, release1Folders, dir)
	nodes := newNodes(t, 3, openFlags...)
	for _, p := range nodes {
		p.dir, p.program = filepath.Join(dir, p.name), program
		p.start()
	}
	for _, p := range nodes {
		p.waitReady()
		p.waitReplicas(3)
	}
	return nodes
}

// check asks a node again, and wants to find everything that the release had.
func (old release1) check(p *process) {
	p.t.Helper()
	for request, want := range old.Answers {
		wantKept(p.t, p.name+": "+request, want, p.answer(request))
	}
}

// answer asks until what comes is up to date.
func (p *process) answer(request string) (answer any) {
	p.t.Helper()
	p.wait(request, func() error {
		answer = nil
		err := p.getJSON(request, &answer)
		if page, ok := answer.(map[string]any); ok && page["up_to_date"] == false {
			return fmt.Errorf("got %v, not up to date", page)
		}
		return err
	})
	return answer
}

// wantKept reports what an earlier answer has and this one lacks. An answer may have more fields than before, and
// other values in the ignored ones.
func wantKept(t testing.TB, at string, want, got any, ignored ...string) {
	t.Helper()
	switch want := want.(type) {
	case map[string]any:
		got, _ := got.(map[string]any)
		for field, value := range want {
			if !slices.Contains(append([]string{"cursor", "lag", "stats"}, ignored...), field) { // which may be others now
				wantKept(t, at+" ."+field, value, got[field], ignored...)
			}
		}
	case []any:
		got, _ := got.([]any)
		if len(got) != len(want) {
			t.Errorf("%s: got %d entries, want %d", at, len(got), len(want))
			return
		}
		for i := range want {
			wantKept(t, fmt.Sprintf("%s[%d]", at, i), want[i], got[i], ignored...)
		}
	default:
		if got != want {
			t.Errorf("%s: got %v, want %v", at, got, want)
		}
	}
}

func eventsOf(topic, after string) string {
	return "/v1/events?limit=1000&topic=" + url.QueryEscape(topic) + "&after=" + url.QueryEscape(after)
}

// makeRelease1 runs three nodes of this build, gives them one of everything, and keeps their data.
func makeRelease1(t *testing.T) {
	t.Helper()
	root := t.TempDir()
	nodes := newNodes(t, 3)
	for _, p := range nodes {
		p.dir = filepath.Join(root, p.name)
		p.config = &node.Config{SnapshotBytes: 16 << 10, WebhookAllowPrivate: true, WebhookAllowHTTP: true, WebhookNoVerify: true}
		p.serve()
	}
	nodes[0].waitReplicas(3)
	commit, err := exec.Command("git", "rev-parse", "HEAD").Output()
	if err != nil {
		t.Fatal(err)
	}
	old := release1{Commit: strings.TrimSpace(string(commit)), Answers: map[string]any{}}
	requests := append(publishOld(t, nodes), old.deliverSome(t, nodes), "/v1/policies", "/v1/webhooks")
	nodes[0].wait("a snapshot of a partition's log", func() error {
		found, err := filepath.Glob(filepath.Join(root, "*", "raft", "*", "*.snapshot"))
		if len(found) < 3 {
			err = cmp.Or(err, fmt.Errorf("there are %d", len(found)))
		}
		return err
	})
	for _, request := range requests {
		old.Answers[request] = nodes[0].answer(request)
	}
	if err := os.MkdirAll(filepath.Dir(release1Snapshot), 0o755); err != nil {
		t.Fatal(err)
	}
	mustRun(t, "snapshot", "save", release1Snapshot, "--server", nodes[0].url(""))
	nodes[0].stop()
	nodes[1].kill()
	nodes[2].kill()
	packNodes(t, root, release1Folders)
	text, err := json.MarshalIndent(old, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, release1Answers, string(text)+"\n")
}

// publishOld makes policies and events, and returns the requests that show the events.
func publishOld(t *testing.T, nodes []*process) (requests []string) {
	t.Helper()
	nodes[0].put("/v1/policies/**", `{"max_age":"876000h"}`)
	nodes[0].put("/v1/policies/old.log.**", `{"max_age":"876000h","presence":"log"}`)
	nodes[0].put("/v1/policies/old.many", `{"max_age":"876000h","max_events":50}`)
	c := newTestClient(t, nodes, 1)
	for _, e := range roundTrips {
		e.Topic = "old.kinds"
		if _, err := c.PublishEvent(t.Context(), e, client.PublishOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 400 { // more than a snapshot of the log is taken after
		nodes[i%3].store("old.many", fmt.Sprintf("%0100d", i))
	}
	return []string{eventsOf("old.kinds", "earliest"), eventsOf("old.many", "earliest")}
}

// deliverSome makes a webhook that has delivered three of five events, and returns the request that shows the others.
func (old *release1) deliverSome(t *testing.T, nodes []*process) (request string) {
	t.Helper()
	r := newReceiver(t, nil)
	old.Webhook = nodes[0].register(r, `"topics":["old.hook"],"ordering":"ordered","description":"kept"`).ID
	var third string
	for i := range 5 {
		if i == 3 {
			r.wait("three deliveries", atLeast(3))
			r.drained(nodes[0], old.Webhook)
			nodes[0].webhookCall("POST", "/"+old.Webhook+"/pause", "", nil)
		}
		done := nodes[0].store("old.hook", fmt.Sprint(i+1))
		if i == 2 {
			third = done.Cursor
		}
	}
	return eventsOf("old.hook", third)
}

// fullSize is the record of a packed file's size: the zeros at its end are left out.
const fullSize = "PUSHD.size"

// packNodes writes a folder to a compressed archive.
func packNodes(t *testing.T, dir, to string) {
	t.Helper()
	var archive bytes.Buffer
	z := gzip.NewWriter(&archive)
	w := tar.NewWriter(z)
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() || strings.HasSuffix(path, ".free") {
			return err
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		name, err := filepath.Rel(dir, path)
		if err != nil {
			return err
		}
		size := len(text)
		text = bytes.TrimRight(text, "\x00")
		h := &tar.Header{Name: name, Mode: 0o600, Size: int64(len(text)), Format: tar.FormatPAX, PAXRecords: map[string]string{fullSize: fmt.Sprint(size)}}
		if err := w.WriteHeader(h); err != nil {
			return err
		}
		_, err = w.Write(text)
		return err
	})
	if err = cmp.Or(err, w.Close(), z.Close()); err != nil {
		t.Fatal(err)
	}
	writeFile(t, to, archive.String())
}

// unpackNodes is the reverse of packNodes.
func unpackNodes(t *testing.T, from, dir string) {
	t.Helper()
	f, err := os.Open(from)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if err == io.EOF {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, h.Name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		writeFile(t, path, string(text))
		var size int64
		if _, err := fmt.Sscan(h.PAXRecords[fullSize], &size); err != nil {
			t.Fatal(err)
		}
		if err := os.Truncate(path, size); err != nil {
			t.Fatal(err)
		}
	}
}
