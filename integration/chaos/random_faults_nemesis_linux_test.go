//go:build ci

package chaos

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/nemesis"
	"github.com/pushd/pushd/integration/oracle"
	"github.com/pushd/pushd/integration/tool"
)

var _ interface {
	nemesis.Cluster
	nemesis.Disks
} = (*chaos)(nil)

// Nodes is how many there are.
func (c *chaos) Nodes() int { return len(c.nodes) }

// Crash kills the process.
func (c *chaos) Crash(i int) {
	c.down[i].Store(true)
	c.nodes[i].Kill()
}

// Stop is a planned stop.
func (c *chaos) Stop(i int) {
	p := c.nodes[i]
	if p.HasEnded() {
		return
	}
	c.down[i].Store(true)
	p.Stop()
	if code := p.Cmd.ProcessState.ExitCode(); code > 0 { // -1: ended by the signal, as in the first milliseconds of a process
		p.T.Errorf("%s: got exit code %d of a planned stop, want 0", p.Name, code)
	}
}

// Start starts a node that has ended, by itself or not.
func (c *chaos) Start(i int) {
	p := c.nodes[i]
	if !p.HasEnded() {
		return
	}
	if !c.down[i].Load() {
		c.wrong(oracle.CheckExit(p.Name, p.Cmd.ProcessState.ExitCode(), p.Stderr.String()))
	}
	p.Start()
	c.down[i].Store(false)
}

// FailWrites limits the size of the node's files to nothing.
func (c *chaos) FailWrites(i int) (mend func()) {
	p := c.nodes[i]
	process, exited := p.Cmd.Process, p.Exited
	limit := func(bytes uint64) {
		if !p.HasEnded() && p.Cmd.Process == process {
			_ = unix.Prlimit(process.Pid, unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: bytes, Max: unix.RLIM_INFINITY}, nil) // it may just have exited
		}
	}
	limit(0)
	return func() {
		select {
		case <-exited:
		case <-time.After(failedWriteExit): // without a quorum, it may have had nothing to write
			limit(unix.RLIM_INFINITY)
			if err := p.Check("/livez"); err != nil && !p.HasEnded() {
				c.wrong(fmt.Errorf("%s has neither served nor exited for %v since its disk failed: %w", p.Name, failedWriteExit, err))
				c.dumpStacks(i)
			}
		}
		c.Start(i)
	}
}

const failedWriteExit = 20 * time.Second

// dumpStacks ends a node that hangs, and logs where it does. The next start would discard its output.
func (c *chaos) dumpStacks(i int) {
	p := c.nodes[i]
	p.Send(syscall.SIGQUIT)
	select {
	case <-p.Exited:
	case <-time.After(failedWriteExit):
	}
	c.Crash(i)
	c.t.Logf("log of %s, which hung:\n%s", p.Name, p.Stderr)
}

// Freeze stops the process, which then has no time either.
func (c *chaos) Freeze(i int) { c.nodes[i].Send(syscall.SIGSTOP) }

// Thaw ends Freeze and Starve.
func (c *chaos) Thaw(i int) {
	if fed := c.starved[i]; fed != nil {
		close(fed)
		delete(c.starved, i)
	}
	c.nodes[i].Send(syscall.SIGCONT)
}

// Starve lets the process run for a twentieth of the time.
func (c *chaos) Starve(i int) {
	fed, process := make(chan struct{}), c.nodes[i].Cmd.Process
	c.starved[i] = fed
	go func() {
		for {
			_ = process.Signal(syscall.SIGSTOP)
			<-time.After(rand.N(200 * time.Millisecond))
			_ = process.Signal(syscall.SIGCONT)
			select {
			case <-fed:
				return
			case <-time.After(rand.N(10 * time.Millisecond)):
			}
		}
	}()
}

// Cut loses what one node sends to another.
func (c *chaos) Cut(from, to int) { c.net.CutOneWay(c.hosts[from], c.hosts[to]) }

// Lose has a bad network. Without a tool that delays packets, they are only lost.
func (c *chaos) Lose(i int) {
	c.addRules(i, `in iifname "peers" numgen random mod 100 < 25 drop`, `out oifname "peers" numgen random mod 100 < 25 drop`)
}

const firewallChains = `add table inet bad
add chain inet bad in { type filter hook input priority 0; }
add chain inet bad out { type filter hook output priority 0; }
`

// addRules adds nftables rules to a node's firewall. Each starts with its chain, in or out.
func (c *chaos) addRules(i int, rules ...string) {
	c.t.Helper()
	for _, rule := range rules {
		c.filter(i, firewallChains+"add rule inet bad "+rule+"\n")
	}
	c.filtered[i] = true
}

func (c *chaos) filter(i int, rules string) {
	c.t.Helper()
	cmd := exec.Command(tool.Find(c.t, "nft"), "-f", "-")
	cmd.Stdin = strings.NewReader(rules)
	var said strings.Builder
	cmd.Stderr = &said
	if err := c.hosts[i].Start(cmd); err != nil {
		c.t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		c.t.Fatalf("nft: %v: %s", err, &said)
	}
}

// Heal ends all cuts, and removes all firewall rules.
func (c *chaos) Heal() {
	c.net.Heal()
	for i := range c.filtered {
		c.filter(i, "delete table inet bad\n")
	}
	clear(c.filtered)
}

// Fill leaves 2 MiB on the disk. It shrinks the file system, which costs neither time nor memory.
func (c *chaos) Fill(i int) {
	for tries := 1; ; tries++ {
		var s syscall.Statfs_t
		err := syscall.Statfs(filepath.Dir(c.nodes[i].Dir), &s)
		if err == nil {
			err = c.resizeDisk(i, int64(s.Blocks-s.Bfree)*s.Bsize+2<<20)
		}
		if err == nil {
			return
		}
		if !errors.Is(err, syscall.EINVAL) || tries == 100 { // EINVAL: the node took more meanwhile
			c.t.Fatal(err)
		}
	}
}

func (c *chaos) resizeDisk(i int, bytes int64) error {
	return syscall.Mount("tmpfs", filepath.Dir(c.nodes[i].Dir), "tmpfs", syscall.MS_REMOUNT, fmt.Sprint("size=", bytes))
}

// Clear makes room again.
func (c *chaos) Clear(i int) {
	if err := c.resizeDisk(i, chaosDiskMiB<<20); err != nil {
		c.t.Fatal(err)
	}
}

// Wipe takes the data directory of a node that is down.
func (c *chaos) Wipe(i int) {
	if err := os.RemoveAll(c.nodes[i].Dir); err != nil {
		c.t.Fatal(err)
	}
}

// Flip changes a bit of the log, and one of stored events if there are any.
func (c *chaos) Flip(i int) {
	for _, pattern := range []string{"wal/*.wal", "part/*/*.seg"} {
		files, _ := filepath.Glob(filepath.Join(c.nodes[i].Dir, pattern)) // the pattern is valid
		if len(files) == 0 {
			continue
		}
		path := files[c.chance.IntN(len(files))]
		b, err := os.ReadFile(path)
		used := len(strings.TrimRight(string(b), "\x00"))
		if err != nil || used == 0 {
			continue // it was just dropped, or begun
		}
		at := c.chance.IntN(used)
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			continue
		}
		if _, err := f.WriteAt([]byte{b[at] ^ 4}, int64(at)); err != nil {
			c.t.Fatal(err)
		}
		_ = f.Close()
		c.note("a bit of %s flips at byte %d", path, at)
	}
}

// Copy starts a process on a copy of a node's data: it has to end by itself. It
// learns of the original from other nodes, so nothing else may be wrong.
func (c *chaos) Copy(i int) {
	if len(c.mends) > 0 {
		c.note("no copy is started now")
		return
	}
	of, h := c.nodes[i], c.hosts[i]
	copied := &harness.Process{
		T: c.t, Name: of.Name, Dir: filepath.Join(c.t.TempDir(), "copy"), Run: of.Run, Args: of.Args,
		Client: fmt.Sprint(h.Client, ":8340"), Peer: fmt.Sprint(h.Peer, ":8341"), Gossip: fmt.Sprint(h.Peer, ":8342"),
	}
	if err := os.CopyFS(copied.Dir, os.DirFS(of.Dir)); err != nil { // a file was renamed meanwhile
		c.note("no copy was made: %v", err)
		return
	}
	copied.Start()
	select {
	case <-copied.Exited:
	case <-time.After(harness.ReadyWithin):
		c.t.Errorf("a copy of %s ran for %v beside it:\n%s", of.Name, harness.ReadyWithin, copied.Stderr)
		copied.Kill()
	}
	_ = os.RemoveAll(copied.Dir)
}
