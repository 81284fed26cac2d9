package harness

import (
	"fmt"
	"net/http"
	"strings"
)

// WantSplitRejected waits until a dry run is rejected for a reason. The real request must then fail too.
func (p *Process) WantSplitRejected(code, reason string) {
	p.T.Helper()
	for _, dryRun := range []bool{true, false} {
		p.Wait("a rejected split", func() error {
			status, body := p.Ask(http.MethodPost, "/v1/cluster/split", fmt.Sprintf(`{"partitions":6,"dry_run":%t}`, dryRun))
			if p.WantUnsplit(); !strings.Contains(body, `"`+code+`"`) || !strings.Contains(body, reason) {
				return fmt.Errorf("got %d %s, want %s: %s", status, body, code, reason)
			}
			return nil
		})
	}
}

func (p *Process) WantUnsplit() {
	p.T.Helper()
	if s, err := p.Status(); err != nil || s.Splitting || s.Spreading || len(s.Partitions) != Partitions {
		p.T.Fatalf("got %+v and %v, want no split", s, err)
	}
}

// BeginSplit returns once the cluster is healthy enough to accept a split.
func (p *Process) BeginSplit(count int) {
	p.T.Helper()
	p.Wait("an accepted split", func() error {
		status, body, err := p.Do(p.T.Context(), http.MethodPost, "/v1/cluster/split", fmt.Sprintf(`{"partitions":%d}`, count))
		if err == nil && status >= 300 {
			err = fmt.Errorf("status %d: %s", status, body)
		}
		return err
	})
}

// WaitSplit waits until the partitions exist and are spread. On a busy machine, attempts time out and back off.
func (p *Process) WaitSplit(count int) {
	p.T.Helper()
	p.WaitUpTo(SlowWithin, "the end of the split", func() error {
		s, err := p.Status()
		if err == nil && (len(s.Partitions) != count || s.Spreading) {
			err = fmt.Errorf("got %d partitions, want %d: %s", len(s.Partitions), count, s.SplitProgress)
		}
		return err
	})
}
