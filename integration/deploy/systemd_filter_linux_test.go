//go:build ci

package deploy

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/pushd/pushd/integration/netns"
	"github.com/pushd/pushd/integration/tool"
)

// systemCalls returns the numbers of the calls that a SystemCallFilter allows, according to the installed systemd.
func systemCalls(t *testing.T, filter string) (numbers []uint32) {
	t.Helper()
	listing, err := exec.Command(tool.Find(t, "systemd-analyze"), "syscall-filter").Output()
	if err != nil {
		t.Fatal(err)
	}
	sets := map[string][]string{}
	for block := range strings.SplitSeq(string(listing), "\n\n") {
		lines := strings.Split(block, "\n")
		sets[lines[0]] = lines[1:]
	}
	var macros strings.Builder
	for names := strings.Fields("@default " + filter); len(names) > 0; names = names[1:] {
		if name := strings.TrimSpace(names[0]); strings.HasPrefix(name, "@") {
			names = append(names, sets[name]...)
		} else if !strings.HasPrefix(name, "#") {
			fmt.Fprintln(&macros, "__NR_"+name)
		}
	}
	preprocessor := exec.Command(tool.Find(t, "gcc"), "-E", "-P", "-include", "asm/unistd.h", "-")
	preprocessor.Stdin = strings.NewReader(macros.String())
	expanded, err := preprocessor.Output()
	for word := range strings.FieldsSeq(string(expanded)) {
		if n, err := strconv.ParseUint(word, 10, 32); err == nil { // the others belong to other architectures
			numbers = append(numbers, uint32(n))
		}
	}
	if err != nil || len(numbers) == 0 {
		t.Fatalf("%q: got %d system calls, %v; want some", filter, len(numbers), err)
	}
	return numbers
}

const withoutMincore = "mincore is not used"

// The units of 0.2 to 0.6.0 have the same filter, which kills the caller of any other system call.
func TestANodeRunsUnderTheFilterOfReleasedUnits(t *testing.T) {
	t.Parallel()
	if !netns.Inside(t) {
		return
	}
	text, err := os.ReadFile("testdata/units/0.6.0.service")
	if err != nil {
		t.Fatal(err)
	}
	if c := parseUnit(string(text)).useStorage(t); !strings.Contains(c.Stderr.String(), withoutMincore) {
		t.Errorf("the log lacks %q", withoutMincore)
	}
}

func TestANodeUsesMincoreUnderTheGeneratedUnit(t *testing.T) {
	t.Parallel()
	if !netns.Inside(t) {
		return
	}
	c := printedUnit(t).useStorage(t)
	if !slices.Contains(c.sandbox.Calls, syscall.SYS_MINCORE) || strings.Contains(c.Stderr.String(), withoutMincore) {
		t.Error("got a unit or a node without mincore, want it allowed and used")
	}

	c.sandbox.Calls = slices.DeleteFunc(c.sandbox.Calls, func(n uint32) bool { return n == syscall.SYS_MINCORE })
	c.up()
	c.wantKeptEvent() // a call outside the unit's filter only fails
	c.Stop()

	c.sandbox.CallError = 0
	c.up()
	observer := c.port("7340")
	observer.Stderr = c.Stderr
	observer.Wait("a filter that kills to prove the call", func() error {
		if err := observer.Check("/v1/topics/kept/events?after=earliest"); !c.HasEnded() {
			return errors.Join(errors.New("the node still runs"), err)
		}
		return nil
	})
	if c.Cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGSYS {
		t.Errorf("got %v, want SIGSYS", c.Cmd.ProcessState)
	}
}

// useStorage takes a node through a full segment, a snapshot, a compaction, a reload and a restart, and stops it.
func (u systemdUnit) useStorage(t *testing.T) *container {
	machine := buildImage(t)
	machine.must(syscall.Setrlimit(syscall.RLIMIT_CORE, &syscall.Rlimit{})) // LimitCORE
	c := u.start(machine, "n1", netns.New(t).AddHost(), "partitions: 1\n")
	c.WaitReady()
	c.Put("/v1/policies/bulk", `{"max_bytes":200000000}`) // nothing is compacted early
	c.Store("kept", "first")
	for i := range 280 { // two segments, since the garbage of one may stay
		c.Store("bulk", strings.Repeat("x", 500_000))
		if i == 200 {
			c.Store("also-kept", "second")
		}
	}
	var full string
	c.Wait("a sealed segment", func() error {
		indexes, _ := filepath.Glob(filepath.Join(c.image.root, u["WorkingDirectory"], "part/p0000/*.idx"))
		if len(indexes) == 0 {
			return errors.New("no index file")
		}
		full = indexes[0]
		return nil
	})
	c.wantKeptEvent()

	c.Put("/v1/policies/bulk", `{"max_events":1}`)
	c.Wait("a compaction, and the snapshot that releases the full segment", func() error {
		if _, err := os.Stat(full); !errors.Is(err, fs.ErrNotExist) {
			return errors.Join(fmt.Errorf("%s remains", full), err)
		}
		return nil
	})
	c.Send(syscall.SIGHUP)
	machine.must(c.Check("/metrics"))
	c.Kill()
	c.up()
	c.wantKeptEvent()
	if c.Stop(); !c.Cmd.ProcessState.Success() {
		t.Errorf("got %v, want a clean exit", c.Cmd.ProcessState)
	}
	return c
}

// wantKeptEvent reads through the index of the oldest segment.
func (c *container) wantKeptEvent() {
	c.T.Helper()
	c.Wait("the oldest event", func() error {
		page, err := c.Get("/v1/topics/kept/events?after=earliest")
		if err == nil && !strings.Contains(string(page), `"first"`) {
			err = fmt.Errorf("got %s", page)
		}
		return err
	})
}
