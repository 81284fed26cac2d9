//go:build release

package releases

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/harness"
)

func TestPublishesWithoutIDsEndRollbackOnlyAfterTheUpgrade(t *testing.T) {
	nodes := aged.StartRelease(t, aged.LastWithoutNumberedBatches, "")
	release, published := nodes[0].Program, 0
	publish := func() {
		for _, p := range nodes {
			harness.WantResponse(p, http.MethodPost, "/v1/topics/plain/events", http.StatusCreated, `"offset"`)
			published++
		}
	}
	run := func(p *harness.Process, program string) {
		p.Stop()
		p.Program = program
		harness.ServeAll([]*harness.Process{p})
		p.WaitWhole(len(nodes))
		publish()
	}
	run(nodes[0], harness.Binary)
	run(nodes[1], harness.Binary)
	run(nodes[0], release)
	run(nodes[0], harness.Binary)
	run(nodes[2], harness.Binary)
	for _, p := range nodes {
		p.Wait("the end of rollback", func() error {
			publish()
			identity, err := os.ReadFile(filepath.Join(p.Dir, "node.json"))
			if err == nil && !regexp.MustCompile(`"format":\s*7`).Match(identity) {
				err = errors.New(string(identity))
			}
			return err
		})
	}

	wantNoRollback(nodes, release)
	for _, p := range nodes {
		p.Program = harness.Binary
	}
	harness.ServeAll(nodes)
	for _, p := range nodes {
		if got := p.Page("topic=plain&after=-1&wait=20s").Events; len(got) != 1 || got[0].Offset != uint64(published) {
			t.Errorf("%s: got %+v, want the last of %d events", p.Name, got, published)
		}
	}
}
