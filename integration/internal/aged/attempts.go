package aged

import (
	"fmt"

	"github.com/pushd/pushd/integration/internal/harness"
)

// lastWithoutAttemptLog is the last release that keeps webhook attempts only in memory.
const lastWithoutAttemptLog = "1a932ce2"

// noteAttempts records the successful and the failed attempts of the paused webhooks.
func (a *History) noteAttempts(p *harness.Process) {
	p.T.Helper()
	a.Attempts = map[string][]any{}
	for _, id := range a.Backlogs {
		a.Attempts[id] = attemptsOf(p, id, backlogSent+1)
	}
}

// WantAttempts lists the attempts of the paused webhooks. Call it before WantWhole, which resumes them.
func (a *History) WantAttempts(nodes ...*harness.Process) {
	for _, p := range nodes {
		p.T.Helper()
		for id, want := range a.Attempts {
			WantKept(p.T, p.Name+": attempts of "+id, want, attemptsOf(p, id, len(want)))
		}
	}
}

// attemptsOf waits for a list with at least n attempts, since the node that has them may respond late.
func attemptsOf(p *harness.Process, id string, n int) []any {
	p.T.Helper()
	var list struct{ Attempts []any }
	p.Wait("the attempts of "+id, func() error {
		err := p.GetJSON("/v1/webhooks/"+id+"/attempts?limit=1000", &list)
		if err == nil && len(list.Attempts) < n {
			return fmt.Errorf("got %d attempts, want %d", len(list.Attempts), n)
		}
		return err
	})
	return list.Attempts
}
