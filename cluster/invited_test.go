package cluster

import (
	"log/slog"
	"strings"
	"testing"
	"time"
)

func TestANewClusterDoesNotMergeIntoAnotherThroughAReusedAddress(t *testing.T) {
	inWorld(t, func(w *world) {
		production := w.cluster(3)
		time.Sleep(10 * time.Second)
		_ = production[2].Close()
		time.Sleep(20 * time.Second)
		var said journal
		var staging []*Cluster
		for i := 3; i <= 5; i++ {
			o := w.options(i)
			o.ID, o.Name, o.ClusterID, o.Log = "staging-"+o.ID, "staging-"+o.Name, "", slog.New(slog.NewTextHandler(&said, nil))
			o.Seeds = []string{gossipAt(3), gossipAt(4), gossipAt(5)}
			c, err := w.start(i, o)
			if err != nil {
				w.Fatal(err)
			}
			staging = append(staging, c)
			time.Sleep(5 * time.Second)
		}
		if missing, founds := staging[0].FoundsWith(w.Context()); missing > 0 || !founds || !staging[0].Found("staging") {
			w.Fatalf("the first node has the cluster id %q and waits for %d seeds, want it to bootstrap", staging[0].ClusterID(), missing)
		}
		time.Sleep(time.Minute)
		for _, c := range staging {
			if id, alive := c.ClusterID(), countState(c, StateAlive); id != "staging" || alive != 3 {
				w.Errorf("%s: got cluster %q with %d nodes, want staging with 3", c.Self().Name, id, alive)
			}
		}
		if got := countState(production[0], StateAlive); got != 2 {
			w.Errorf("production has %d nodes alive, want 2", got)
		}
		if !strings.Contains(said.String(), "one cluster key per cluster") {
			w.Errorf("got the log %q, want a warning", said.String())
		}
		w.wantNoFatal(append(staging, production[:2]...)...)
	})
}

func TestAnEmptyNodeWithoutALivingSeedJoinsTheClusterThatKnowsIt(t *testing.T) {
	inWorld(t, func(w *world) {
		all := w.cluster(3)
		time.Sleep(10 * time.Second)
		_ = all[2].Close()
		time.Sleep(5 * time.Minute)
		o := w.options(3)
		o.ID, o.ClusterID, o.Seeds = "new-disk", "", []string{gossipAt(9)}
		c, err := w.start(3, o)
		if err != nil {
			w.Fatal(err)
		}
		time.Sleep(time.Minute)
		if id, alive := c.ClusterID(), countState(c, StateAlive); id != "c" || alive != 3 {
			w.Errorf("got cluster %q with %d nodes, want c with 3", id, alive)
		}
	})
}
