//go:build release

package releases

import (
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
)

// Under load, every node is upgraded, rolled back and upgraded again. Deletions and refused erasures leave that open.
func TestOnlyAnErasureEndsRollback(t *testing.T) {
	nodes := aged.StartRelease(t, aged.LastWithoutErasures, "")
	release, first := nodes[0].Program, nodes[0]
	secret := first.Store("chat", "secret")
	wantErasure := func(offset uint64, want int) {
		first.Wait(fmt.Sprint("an erasure with status ", want), func() error {
			got, body := first.Ask(http.MethodPost, "/v1/topics/chat/erase", fmt.Sprintf(`{"epoch":%d,"offsets":[%d]}`, secret.Epoch, offset))
			if got != want {
				return fmt.Errorf("got %d %s", got, body)
			}
			return nil
		})
	}
	programs := []string{harness.Binary, release, harness.Binary}
	harness.RollUnderLoad(t, nodes, slices.Repeat(nodes, len(programs)), func(step int, p *harness.Process) {
		p.Program = programs[step/len(nodes)]
		harness.ServeAll([]*harness.Process{p})
		p.WaitWhole(len(nodes))
		p.Store("scratch", "deleted")
		p.Remove("/v1/topics/scratch")
		switch step {
		case 0:
			wantErasure(secret.Offset, http.StatusConflict)
		case len(nodes) - 1:
			wantErasure(secret.Offset+1, http.StatusBadRequest)
		}
	})

	wantErasure(secret.Offset, http.StatusNoContent)
	wantNoRollback(nodes, release)
	for _, p := range nodes {
		p.Program = harness.Binary
	}
	harness.ServeAll(nodes)
	for _, p := range nodes {
		if got := p.Page("topic=chat&after=earliest&wait=20s").Events; len(got) != 1 || got[0].Type != protocol.ErasedType {
			t.Errorf("%s: got %+v, want a placeholder", p.Name, got)
		}
	}
}
