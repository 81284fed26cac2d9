package peers

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// The data set is one node with three partitions and 2.5 GiB.
const (
	datasetTopics  = 1_000_000
	datasetRounds  = 6   // events per topic
	datasetPayload = 330 // bytes
	datasetBatch   = 1000
	datasetKeep    = 12 * time.Hour // its events expire after a day
	datasetNode    = "n1"
)

func itemTopic(i int) string { return fmt.Sprintf("item.%07d", i) }

// dataset returns a directory whose subdirectory "data" is a node's data. The older build writes it, so that both can
// open it. It stays in bin/overload for later trials and runs.
func (t *trial) dataset() string {
	t.Helper()
	binary, topics := cmp.Or(rig.BaselineBinary, rig.PushdBinary), t.scaled(datasetTopics)
	dir := filepath.Join("..", "..", "bin", "overload", fmt.Sprint(rig.VersionOf(t.B, binary), "-", topics))
	if info, err := os.Stat(filepath.Join(dir, "complete")); err == nil && time.Since(info.ModTime()) < datasetKeep {
		return dir
	}
	rig.Must(t.B, os.RemoveAll(dir))
	node := peer.StartAgent(t.B, binary, peer.AgentOptions{Name: datasetNode, DataDir: filepath.Join(dir, "data")})
	for range datasetRounds {
		rig.InParallel(t.B, (topics+datasetBatch-1)/datasetBatch, 4, func(batch int) error {
			return postItems(node, batch*datasetBatch, min((batch+1)*datasetBatch, topics))
		})
	}
	time.Sleep(2 * time.Second) // for the last snapshots and indexes
	node.End()
	syscall.Sync()
	rig.Must(t.B, os.WriteFile(filepath.Join(dir, "complete"), nil, 0o600))
	return dir
}

// postItems publishes an event without an id to each of some topics.
func postItems(node *peer.Agent, from, to int) error {
	var body []byte
	data := strings.Repeat("x", datasetPayload-2)
	for i := from; i < to; i++ {
		body = fmt.Appendf(body, "{\"topic\":\"%s\",\"data\":\"%s\"}\n", itemTopic(i), data)
	}
	return postBatch(http.DefaultClient, node, body)
}

// postBatch publishes lines of JSON, and fails unless every event is stored.
func postBatch(c *http.Client, node *peer.Agent, body []byte) error {
	resp, err := c.Post("http://"+node.Addr+"/v1/events", "application/x-ndjson", bytes.NewReader(body))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && (resp.StatusCode != http.StatusOK || bytes.Contains(text, []byte(`"error"`))) {
		err = fmt.Errorf("publish a batch: %s: %.200s", resp.Status, text)
	}
	return err
}

// startOnDataset runs a node on a copy of the data set. Segments and indexes are linked if possible, since a node
// copies a shared file before it changes it.
func (t *trial) startOnDataset(flags ...string) *peer.Agent {
	t.Helper()
	from, to := filepath.Join(t.dataset(), "data"), filepath.Join(t.TempDir(), "data")
	rig.Must(t.B, fs.WalkDir(os.DirFS(from), ".", func(name string, entry fs.DirEntry, err error) error {
		source, target := filepath.Join(from, name), filepath.Join(to, name)
		switch {
		case err != nil:
			return err
		case entry.IsDir():
			return os.Mkdir(target, 0o700)
		case !entry.Type().IsRegular(), isEventFile(name) && os.Link(source, target) == nil:
			return nil
		}
		b, err := os.ReadFile(source)
		return errors.Join(err, os.WriteFile(target, b, 0o600))
	}))
	node := t.start(peer.AgentOptions{Name: datasetNode, DataDir: to, Flags: flags})
	syscall.Sync()
	return node
}

func isEventFile(name string) bool {
	return filepath.Ext(name) == ".seg" || filepath.Ext(name) == ".idx"
}
