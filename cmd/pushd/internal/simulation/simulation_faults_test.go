package simulation

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/pushd/pushd/integration/nemesis"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/raftstore/disk/memdisk"
)

var _ interface {
	nemesis.Cluster
	nemesis.Clocks
	nemesis.Members
} = (*sim)(nil)

// Nodes are as many as there are machines, taken or not.
func (s *sim) Nodes() int { return len(s.machines) }

// Crash ends a node without a word. What its log has not synced may be lost.
func (s *sim) Crash(i int) {
	n := s.node(i)
	if n == nil {
		return
	}
	time.Sleep(time.Millisecond) // nodes propose things at multiples of 250 ms; hashicorp/raft never answers what came with its end
	s.set(i, nil)
	if err := s.machines[i].disk.CutPower(); err != nil {
		s.Errorf("cut the power of %s: %v", s.name(i), err)
	}
	endNow(n)
}

func endNow(n *simNode) {
	now, cancel := context.WithCancel(context.Background())
	cancel()
	n.Stop(now)
}

// Stop is a planned stop, with a drain.
func (s *sim) Stop(i int) {
	if n := s.node(i); n != nil {
		n.Stop(s.Context())
		s.set(i, nil)
	}
}

// Start starts the node of a machine that is down.
func (s *sim) Start(i int) {
	if s.node(i) == nil && s.machines[i].state != machineFree {
		s.start(i)
	}
}

// Freeze holds all that a node sends and is sent. Its own clocks go on.
func (s *sim) Freeze(i int) { s.net.Pause(host(i)) }

// Thaw ends Freeze and Starve.
func (s *sim) Thaw(i int) {
	if fed := s.machines[i].fed; fed != nil {
		close(fed)
		s.machines[i].fed = nil
	}
	s.net.Resume(host(i))
}

// Starve has a node be late with everything.
func (s *sim) Starve(i int) {
	fed, chance := make(chan struct{}), newChance(s.chance.Uint64(), 1)
	s.machines[i].fed = fed
	s.working.Go(func() {
		for {
			s.net.Pause(host(i))
			time.Sleep(time.Duration(chance.Int64N(int64(200 * time.Millisecond))))
			s.net.Resume(host(i))
			select {
			case <-fed:
				return
			case <-time.After(time.Duration(chance.Int64N(int64(20 * time.Millisecond)))):
			}
		}
	})
}

// Cut loses what one node sends to another.
func (s *sim) Cut(from, to int) { s.net.CutOneWay([]string{host(from)}, []string{host(to)}) }

// Lose has a bad network.
func (s *sim) Lose(i int) { s.net.Degrade(host(i), 0.25, 20*time.Millisecond) }

// Heal ends what Cut and Lose do.
func (s *sim) Heal() { s.net.Heal() }

// Fill leaves no room on the disk.
func (s *sim) Fill(i int) { s.machines[i].disk.SetFull(true) }

// Clear makes room again.
func (s *sim) Clear(i int) { s.machines[i].disk.SetFull(false) }

// SetClock sets a node's wall clock, and all others right.
func (s *sim) SetClock(i int, ahead time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ahead = map[int]time.Duration{i: ahead}
}

// Wipe takes the data directory of a node that is down.
func (s *sim) Wipe(i int) {
	if err := os.RemoveAll(s.dataOf(i)); err != nil {
		s.Fatal(err)
	}
	s.machines[i].wiped = true
}

// Flip changes bits in three places of the log, of snapshots or of events.
func (s *sim) Flip(i int) {
	var files []string
	for _, pattern := range []string{"wal/*.wal", "raft/g*/*", "part/*/*"} {
		found, _ := filepath.Glob(filepath.Join(s.dataOf(i), pattern)) // the pattern is valid
		files = append(files, found...)
	}
	for range 3 {
		path := files[s.chance.IntN(len(files))]
		b, err := os.ReadFile(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // a segment may just have been dropped
			s.Fatal(err)
		}
		used := len(strings.TrimRight(string(b), "\x00"))
		if used == 0 {
			continue
		}
		at := s.chance.IntN(used)
		if name, kind, _ := strings.Cut(filepath.Base(path), "."); kind == "seg" || kind == "idx" {
			if s.flipped[name] = cmp.Or(s.flipped[name], kind); s.flipped[name] != kind {
				continue // a node with a damaged segment and its index panics, which would end the test
			}
		}
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			s.Fatal(err)
		}
		_, err = f.WriteAt([]byte{b[at] ^ 1<<s.chance.IntN(8)}, int64(at))
		if err = errors.Join(err, f.Close()); err != nil {
			s.Fatal(err)
		}
		s.Note("%s: a bit of %s flips at byte %d", s.name(i), strings.TrimPrefix(path, s.dir), at)
	}
}

// Copy starts a node on a copy of another's data, at another address. It ends by itself, mostly at once.
func (s *sim) Copy(i int) {
	const spare = 100
	dir := filepath.Join(s.dir, "copy")
	for {
		err := errors.Join(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(s.dataOf(i))))
		if err == nil {
			break
		}
		if !errors.Is(err, fs.ErrNotExist) { // a file was renamed meanwhile
			s.Fatal(err)
		}
	}
	n, err := startNode(s.Context(), s.config(i, host(i+spare), dir, memdisk.NewVolatile(newChance(s.chance.Uint64(), 1))))
	if err != nil {
		s.Note("the copy does not start: %v", err)
		return
	}
	select {
	case err := <-n.Fatal:
		s.Note("the copy ends: %v", err)
	case <-time.After(30 * time.Second):
		s.wrong(errors.New("a copy of a node's data runs beside the node after 30 s"))
	}
	endNow(n)
}

// JoinOrLeave has a new node join if there is a free machine, or else one begin to leave
// for good: what else happens meanwhile is the next steps' affair.
func (s *sim) JoinOrLeave(i int) {
	for free := range s.machines {
		if s.machines[free].state == machineFree {
			s.start(free)
			return
		}
	}
	for _, machine := range s.machines {
		if machine.state == machineLeaving {
			return // one at a time
		}
	}
	asked := s.up()[0]
	ctx, cancel := context.WithTimeout(s.Context(), 5*time.Second)
	defer cancel()
	_, err := s.node(asked).Change(ctx, protocol.ClusterChange{Kind: protocol.RemoveNode, Node: s.name(i)})
	if err == nil || errors.Is(err, context.DeadlineExceeded) {
		s.machines[i].state = machineLeaving
	}
}
