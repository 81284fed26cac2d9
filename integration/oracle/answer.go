package oracle

import (
	"fmt"
	"slices"
	"strings"
	"sync"
)

// Status is what a user is told about an answer.
type Status string

// The statuses. Any other says that more may follow.
const (
	Complete Status = "complete"
	Failed   Status = "failed"
	Stalled  Status = "stalled"
)

// View is what a user sees of an answer at one moment.
type View struct {
	Text   string
	Status Status
	Code   string // of the error, if the receiver has one
}

// Answer checks what is shown of a stream that may take several attempts:
//
//   - the text is always the beginning of one attempt;
//   - text that is shown as complete is all of the last attempt, which has finished;
//   - a failure is shown only if the answer has failed or lost a part;
//   - in the end, a whole answer is shown as complete, and any other as failed.
//
// Tell it of each step before the step can have an effect.
type Answer struct {
	mu       sync.Mutex // guards what follows
	attempts []string
	outcome  Status // "" while an attempt may follow or continue
	cut      bool
}

// Begin starts an attempt, which replaces the earlier ones, and returns its number.
func (a *Answer) Begin() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.attempts = append(a.attempts, "")
	return len(a.attempts)
}

// Write adds to the text of an attempt.
func (a *Answer) Write(attempt int, text string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.attempts[attempt-1] += text
}

// End records that the last attempt is [Complete], that the answer has [Failed], or that it stays [Stalled].
func (a *Answer) End(outcome Status) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.outcome = outcome
}

// Cut records that a part of the last attempt is gone, and that no receiver has read it.
func (a *Answer) Cut() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.cut = true
}

// Shown returns an error if no user may see a view.
func (a *Answer) Shown(v View) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	begins := func(attempt string) bool { return strings.HasPrefix(attempt, v.Text) }
	switch {
	case v.Text != "" && !slices.ContainsFunc(a.attempts, begins):
		return fmt.Errorf("%q is not the beginning of an attempt", v.Text)
	case v.Status == Complete && (a.outcome != Complete || v.Text != a.last()):
		return fmt.Errorf("%q is shown as complete, but the last attempt has %q and the outcome %q", v.Text, a.last(), a.outcome)
	case v.Status == Failed && !a.broken():
		return fmt.Errorf("%q is shown as failed, but the answer has neither failed nor lost a part", v.Text)
	case v.Status == Failed && a.cut && v.Code != "" && v.Code != "events_gone":
		return fmt.Errorf("a part is gone, but the error is %s", v.Code)
	}
	return nil
}

// Current returns an error unless a view has all that the last attempt has written so far.
func (a *Answer) Current(v View) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if v.Text != a.last() {
		return fmt.Errorf("got %q, want %q", v.Text, a.last())
	}
	return nil
}

// Final returns an error unless a view is one that a user may be left with.
func (a *Answer) Final(v View) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case !a.broken() && (v != View{Text: a.last(), Status: Complete}):
		return fmt.Errorf("a whole answer is not shown as complete: got %q, %s", v.Text, v.Status)
	case a.broken() && v.Status != Failed && (v.Status != Stalled || a.outcome != Stalled):
		return fmt.Errorf("a failed or cut answer is not shown as failed: got %q, %s", v.Text, v.Status)
	}
	return nil
}

func (a *Answer) broken() bool { return a.cut || a.outcome == Failed || a.outcome == Stalled }

func (a *Answer) last() string {
	if len(a.attempts) == 0 {
		return ""
	}
	return a.attempts[len(a.attempts)-1]
}
