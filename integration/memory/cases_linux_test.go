//go:build ci

package memory

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
)

func TestAFloodOfTopicsAndThenABurstKillNoNode(t *testing.T) {
	harness.NotShort(t)
	s := startSite(t, 3, 256, 256, 256)
	s.createExistingTopics()
	check := s.addBystander()
	s.runUntilRefused(longTopics)
	s.wantProblem("out of memory", "under flood.")
	s.runFor(3*time.Second, longTopics, largeEvents)
	s.nodes[1].restart(syscall.SIGKILL)
	check()
	s.wantAlive()
}

// wantProblem waits until the cluster is degraded, for a reason with all of some texts.
func (s *site) wantProblem(texts ...string) {
	s.Helper()
	s.processes[0].Wait("a problem", func() error {
		status, err := s.processes[0].Status()
		if err != nil {
			return err
		}
		problems := strings.Join(status.Health.Problems, "\n")
		for _, text := range texts {
			if status.Health.Status != protocol.ClusterDegraded || !strings.Contains(problems, text) {
				return fmt.Errorf("got %s and the problems %q, want %q", status.Health.Status, problems, text)
			}
		}
		return nil
	})
}
