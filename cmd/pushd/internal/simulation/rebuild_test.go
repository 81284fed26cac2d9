package simulation

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/raftstore"
)

func TestTheOnlyReplicaKeepsItsEventsWhenItIsDamaged(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.start(0)
		s.within(time.Minute, "the node ready", func() bool { return s.node(0).CheckReady() == nil })
		if err := s.publishAt(0, s.topicOf(0), "precious"); err != nil {
			t.Fatal(err)
		}
		r, _ := s.node(0).probe().Replica(0)
		r.Quarantine(fmt.Errorf("%w: one entry of the log", raftstore.ErrDamaged))
		if err := <-s.node(0).Fatal; !strings.Contains(err.Error(), "Nothing was changed") {
			t.Errorf("the node ended with %v, want it to say that nothing was changed", err)
		}
		if files, _ := filepath.Glob(filepath.Join(s.dataOf(0), "part", "p0000", "*.seg")); len(files) == 0 {
			t.Errorf("the events were deleted, though there is no other replica")
		}
	})
}
