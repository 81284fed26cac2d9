package cluster

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"
)

// startOf starts node i with the data of a cluster.
func (w *world) startOf(i int, cluster string, said *journal, seeds ...string) (*Cluster, error) {
	w.Helper()
	o := w.options(i)
	o.ClusterID, o.Seeds = cluster, seeds
	if said != nil {
		o.Log = slog.New(slog.NewTextHandler(said, nil))
	}
	return w.start(i, o)
}

func (w *world) mustStartOf(i int, cluster string, said *journal, seeds ...string) *Cluster {
	w.Helper()
	c, err := w.startOf(i, cluster, said, seeds...)
	if err != nil {
		w.Fatalf("start node %d of %s: %v", i, cluster, err)
	}
	return c
}

func TestANodeThatWasGivenUpIsToldWhatToDoAndTheSurvivorStays(t *testing.T) {
	inWorld(t, func(w *world) {
		var said journal
		survivor := w.mustStartOf(1, "c~1.aa", &said)
		_, err := w.startOf(2, "c", nil, gossipAt(1))
		if !errors.Is(err, ErrGivenUp) || !strings.Contains(err.Error(), "Move its --data-dir away and rejoin: pushctl agent join "+gossipAt(1)) {
			w.Errorf("got %v, want ErrGivenUp that says what to do", err)
		}
		time.Sleep(10 * time.Second)
		if got := said.String(); strings.Count(got, "node refused") != 1 || !strings.Contains(got, "rejoin it") {
			w.Errorf("the survivor says %q, want one line about n2", got)
		}
		if _, err := w.startOf(2, "", nil, gossipAt(1)); err != nil {
			w.Errorf("with an empty data directory: got %v", err)
		}
		w.wantNoFatal(survivor)
	})
}

func TestASurvivorIsNotStoppedByANodeThatWasGivenUp(t *testing.T) {
	inWorld(t, func(w *world) {
		old := w.mustStartOf(2, "c", nil)
		survivor := w.mustStartOf(1, "c~1.aa", nil, gossipAt(2))
		w.wantFatal(old, ErrGivenUp) // it is alone: there is nothing that it serves
		w.wantNoFatal(survivor)
	})
}

func TestARecoveredPartDoesNotStopTheWholeCluster(t *testing.T) {
	inWorld(t, func(w *world) {
		all := w.cluster(3)
		time.Sleep(10 * time.Second)
		apart := w.mustStartOf(4, "c~1.aa", nil, gossipAt(1))
		time.Sleep(20 * time.Second)
		w.wantNoFatal(append(all, apart)...)
		if got := countState(all[0], StateAlive); got != 3 {
			w.Errorf("got %d nodes alive, want the three", got)
		}
	})
}

// Each of these nodes would exit at its next start, so their status must not be healthy.
func TestNodesThatKeepServingReportAListedSurvivorThatAbandonedThem(t *testing.T) {
	inWorld(t, func(w *world) {
		seeds := []string{gossipAt(1), gossipAt(2), gossipAt(3)}
		serving := w.mustStartOf(1, "c~1.aa", nil, seeds...)
		w.mustStartOf(2, "c~1.aa", nil, seeds...)
		time.Sleep(10 * time.Second)
		w.mustStartOf(3, "c~2.bb", nil, seeds...)
		time.Sleep(time.Minute)
		if got := serving.JoinList().Foreign(); len(got) != 1 || got[0].ClusterID != "c~2.bb" || !got[0].Listed {
			w.Errorf("got %+v, want the listed survivor", got)
		}
	})
}

func TestTwoRecoveriesOfOneClusterNeverMix(t *testing.T) {
	inWorld(t, func(w *world) {
		first := w.mustStartOf(1, "c~1.aa", nil)
		if _, err := w.startOf(2, "c~1.bb", nil, gossipAt(1)); !errors.Is(err, ErrOtherCluster) || !strings.Contains(err.Error(), "recovered twice") {
			w.Errorf("got %v, want ErrOtherCluster that says what happened", err)
		}
		w.wantNoFatal(first)
	})
}

func TestARecoveredCopyOfARunningNodeExitsAndHarmsNobody(t *testing.T) {
	inWorld(t, func(w *world) {
		var said journal
		seeds := []string{gossipAt(1), gossipAt(2), gossipAt(3)}
		var all []*Cluster
		for i := range seeds {
			all = append(all, w.mustStartOf(i+1, "c", &said, seeds...))
		}
		time.Sleep(time.Second) // as after a rolling restart
		o := w.options(4)
		o.ID, o.Name, o.ClusterID, o.Seeds = all[0].Self().ID, all[0].Self().Name, "c~1.aa", seeds
		o.Log = slog.New(slog.NewTextHandler(&said, nil))
		if rehearsal, err := w.start(4, o); err == nil {
			w.wantFatal(rehearsal, ErrTwice)
		} else if !errors.Is(err, ErrTwice) {
			w.Errorf("got %v, want ErrTwice", err)
		}
		if got := all[1].JoinList().Foreign(); len(got) > 0 {
			w.Errorf("got %+v, want no report of the copy", got)
		}
		time.Sleep(10 * time.Second)
		w.wantNoFatal(all...)
		for _, c := range all {
			if got := countState(c, StateAlive); got != 3 {
				w.Errorf("%s: got %d nodes alive, want 3", c.Self().Name, got)
			}
		}
		if strings.Contains(said.String(), "abandoned") {
			w.Errorf("the nodes say %q", said.String())
		}
	})
}
