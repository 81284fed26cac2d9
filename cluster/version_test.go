package cluster

import (
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/cluster/peer"
)

// journal keeps what is logged.
type journal struct {
	mu   sync.Mutex // guards text
	text strings.Builder
}

func (j *journal) Write(b []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(b)
}

func (j *journal) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.String()
}

// startVersion starts node i, which understands protocols from lowest to highest.
func (w *world) startVersion(i int, lowest, highest uint8, said *journal) (*Cluster, error) {
	w.Helper()
	o := w.options(i)
	o.Protocols, o.Version = peer.Protocols{Min: lowest, Max: highest}, "0."+string('0'+highest)
	if said != nil {
		o.Log = slog.New(slog.NewTextHandler(said, nil))
	}
	return w.start(i, o)
}

func (w *world) mustStartVersion(i int, lowest, highest uint8) *Cluster {
	w.Helper()
	c, err := w.startVersion(i, lowest, highest, nil)
	if err != nil {
		w.Fatalf("start node %d: %v", i, err)
	}
	return c
}

// startRemembering starts node i, which keeps its list of members in dir.
func (w *world) startRemembering(dir string, i int, highest uint8) *Cluster {
	w.Helper()
	o := w.options(i)
	o.ClusterID, o.KnownPath, o.Protocols = "c", filepath.Join(dir, o.ID), peer.Protocols{Min: 1, Max: highest}
	return w.mustStart(i, o)
}

func wantSpoken(w *world, want uint8, all ...*Cluster) {
	w.Helper()
	w.within(10*time.Second, "all speak one version, and know it of each other", func() bool {
		for _, c := range all {
			for _, n := range c.Nodes() {
				if n.Protocols.Speaks != want {
					return false
				}
			}
		}
		return true
	})
}

func TestTwoVersionsSideBySideSpeakTheOlderUntilAllAreUpgraded(t *testing.T) {
	inWorld(t, func(w *world) {
		all := []*Cluster{w.mustStartVersion(1, 1, 2), w.mustStartVersion(2, 1, 2), w.mustStartVersion(3, 1, 1)}
		w.waitAlive(5*time.Second, all...)
		wantSpoken(w, 1, all...)
		_ = all[2].Close()
		time.Sleep(10 * time.Second)
		if got := all[0].Self().Protocols.Speaks; got != 1 {
			w.Errorf("got version %d spoken, want 1: the old node is down and may come back", got)
		}
		all[2] = w.mustStartVersion(3, 1, 2)
		w.waitAlive(5*time.Second, all...)
		wantSpoken(w, 2, all...)
		w.wantNoFatal(all...)
	})
}

func TestAnOldNodeThatIsDownIsRememberedOverARestartOfTheOthers(t *testing.T) {
	inWorld(t, func(w *world) {
		dir := t.TempDir()
		start := func(i int, newest uint8) *Cluster { return w.startRemembering(dir, i, newest) }
		all := []*Cluster{start(1, 4), start(2, 4), start(3, 3)}
		w.within(10*time.Second, "all see all alive", func() bool { return allAlive(all) })
		for _, c := range all {
			_ = c.Close()
		}
		all = []*Cluster{start(1, 4), start(2, 4)}
		for _, c := range all {
			if got := c.Self().Protocols.Speaks; got != 3 {
				w.Errorf("got version %d spoken at the start, want 3, as before it", got)
			}
			c.Recall(Node{ID: "id-03", Name: "n3", Role: "full"})
		}
		time.Sleep(10 * time.Second)
		for _, c := range all {
			if got := c.Self().Protocols.Speaks; got != 3 {
				w.Errorf("got version %d spoken, want 3: the old node is down and may come back", got)
			}
		}
	})
}

func TestAnOldNodeThatWasNotSeenSinceARestartCountsUntilItIsForgotten(t *testing.T) {
	for name, forget := range map[string]func(*Cluster){
		"Forget":       func(c *Cluster) { c.Forget("id-03") },
		"ForgetUnseen": func(c *Cluster) { c.ForgetUnseen(func(id string) bool { return id != "id-03" }) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				dir := t.TempDir()
				all := []*Cluster{w.startRemembering(dir, 1, 4), w.startRemembering(dir, 2, 4), w.startRemembering(dir, 3, 3)}
				w.waitAlive(10*time.Second, all...)
				for _, c := range all {
					_ = c.Close()
				}
				all = []*Cluster{w.startRemembering(dir, 1, 4), w.startRemembering(dir, 2, 4)}
				time.Sleep(time.Minute)
				wantSpoken(w, 3, all...)
				for _, c := range all {
					forget(c)
				}
				wantSpoken(w, 4, all...)
			})
		})
	}
}

func TestANodeWhoseVersionIsTooFarAwayIsRefusedInWordsOnBothSides(t *testing.T) {
	for name, newcomer := range map[string][2]uint8{"too new": {3, 4}, "too old": {1, 1}} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				var said journal
				first, err := w.startVersion(1, 2, 2, &said)
				if err != nil {
					w.Fatal(err)
				}
				second := w.mustStartVersion(2, 2, 2)
				time.Sleep(10 * time.Second)
				_, err = w.startVersion(3, newcomer[0], newcomer[1], nil)
				if !errors.Is(err, ErrTooFarApart) || !strings.Contains(err.Error(), "upgrade through an intermediate release") {
					w.Errorf("got %v, want ErrTooFarApart that says what to do", err)
				}
				time.Sleep(10 * time.Second)
				if got := said.String(); strings.Count(got, "node refused") != 1 || !strings.Contains(got, "n3 runs pushd") {
					w.Errorf("a member says %q, want one line about n3", got)
				}
				for _, c := range []*Cluster{first, second} {
					if got := len(c.Nodes()); got != 2 {
						w.Errorf("got %d nodes, want 2", got)
					}
				}
				w.wantNoFatal(first, second)
			})
		})
	}
}

func TestANodeIsRefusedIfAnyMemberDoesNotUnderstandIt(t *testing.T) {
	inWorld(t, func(w *world) {
		all := []*Cluster{w.mustStartVersion(1, 2, 3), w.mustStartVersion(2, 1, 2)}
		w.waitAlive(5*time.Second, all...)
		time.Sleep(10 * time.Second)
		if _, err := w.startVersion(3, 3, 4, nil); !errors.Is(err, ErrTooFarApart) { // n1, whom it asks, would do
			w.Errorf("got %v, want ErrTooFarApart", err)
		}
		time.Sleep(10 * time.Second)
		for _, c := range all {
			if got := len(c.Nodes()); got != 2 {
				w.Errorf("got %d nodes, want 2", got)
			}
		}
		w.wantNoFatal(all...)
	})
}

func TestANodeThatLostItsListOfMembersDoesNotAssumeThatItIsAlone(t *testing.T) {
	inWorld(t, func(w *world) {
		c := w.startRemembering(t.TempDir(), 2, 4)
		c.ForgetUnseen(func(string) bool { return true })
		wantSpoken(w, 1, c)
	})
}
