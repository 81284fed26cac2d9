package integration

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestTheDataOfEveryReleaseSplitsWhole(t *testing.T) {
	if !longChaos() {
		t.Skip("make chaos LONG=1 runs it; other tests split the data of two releases")
	}
	for _, release := range releases {
		t.Run(release, func(t *testing.T) {
			nodes := newNodes(t, 3, openFlags...)
			history := unpackRelease(t, release, nodes)
			serveAll(nodes)
			s, err := nodes[0].status()
			if err != nil {
				t.Fatal(err)
			}
			nodes[0].beginSplit(2 * len(s.Partitions))
			nodes[0].waitSplit(2 * len(s.Partitions))
			history.wantWhole(nodes, newReceiver(t, nil))
		})
	}
}

// waitPrinted repeats a command until its output has all the given texts.
func (p *process) waitPrinted(command string, texts ...string) {
	p.t.Helper()
	p.wait("pushctl "+command, func() error {
		out, errs, _ := pushd(p.t, nil, append(strings.Fields(command), "--server", p.url(""))...)
		for _, text := range texts {
			if !strings.Contains(out, text) {
				return fmt.Errorf("got %s%s, want %q", out, errs, text)
			}
		}
		return nil
	})
}

// wantSplitRejected waits until a dry run is rejected for a reason. The real request must then fail too.
func (p *process) wantSplitRejected(code, reason string) {
	p.t.Helper()
	for _, dryRun := range []bool{true, false} {
		p.wait("a rejected split", func() error {
			status, body := p.ask(http.MethodPost, "/v1/cluster/split", fmt.Sprintf(`{"partitions":6,"dry_run":%t}`, dryRun))
			if p.wantUnsplit(); !strings.Contains(body, `"`+code+`"`) || !strings.Contains(body, reason) {
				return fmt.Errorf("got %d %s, want %s: %s", status, body, code, reason)
			}
			return nil
		})
	}
}

func (p *process) wantUnsplit() {
	p.t.Helper()
	if s, err := p.status(); err != nil || s.Splitting || s.Spreading || len(s.Partitions) != partitions {
		p.t.Fatalf("got %+v and %v, want no split", s, err)
	}
}

// beginSplit returns once the cluster is healthy enough to accept a split.
func (p *process) beginSplit(count int) {
	p.t.Helper()
	p.wait("an accepted split", func() error {
		status, body, err := p.do(p.t.Context(), http.MethodPost, "/v1/cluster/split", fmt.Sprintf(`{"partitions":%d}`, count))
		if err == nil && status >= 300 {
			err = fmt.Errorf("status %d: %s", status, body)
		}
		return err
	})
}

// waitSplit waits until the partitions exist and are spread. On a busy machine, attempts time out and back off.
func (p *process) waitSplit(count int) {
	p.t.Helper()
	p.waitUpTo(slowWithin, "the end of the split", func() error {
		s, err := p.status()
		if err == nil && (len(s.Partitions) != count || s.Spreading) {
			err = fmt.Errorf("got %d partitions, want %d: %s", len(s.Partitions), count, s.SplitProgress)
		}
		return err
	})
}
