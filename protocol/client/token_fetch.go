package client

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"runtime/debug"
	"sync"
	"time"

	"github.com/pushd/pushd/protocol/input"
)

var (
	webPage    = regexp.MustCompile(`(?i)<(!doctype|html\b|meta\s|/\w+>)`)
	errWebPage = errors.New("GetToken returned a web page, such as a login form, instead of a token")
)

// tokenRound is the calls of GetToken up to the first that returns a token. They overlap only if one is overdue.
type tokenRound struct {
	over  context.Context // done once token is set
	end   context.CancelFunc
	token string

	grace time.Duration // least time for the next call; guarded by tokens.mu
}

func newTokenRound() *tokenRound {
	over, end := context.WithCancel(context.Background())
	return &tokenRound{over: over, end: end}
}

// fetch replaces a stale token, unless another goroutine does so first. It waits at most
// t.patience. Its call of GetToken may then continue, because a user may take minutes to sign in.
func (t *tokens) fetch(ctx context.Context, stale string) (string, error) {
	t.mu.Lock()
	now, round := t.now, t.round
	t.mu.Unlock()
	if now != stale && now != "" {
		return now, nil
	}
	overdue := time.NewTimer(t.patience)
	defer overdue.Stop()
	turn, failed, cancel := t.fetching, make(chan error, 1), func() {}
	for {
		select {
		case turn <- struct{}{}:
			turn, cancel = nil, t.start(ctx, round, failed)
		case <-round.over.Done():
			return round.token, nil
		case err := <-failed:
			return "", noToken(err)
		case <-overdue.C:
			return "", noToken(fmt.Errorf("GetToken has not returned after %s", t.patience))
		case <-ctx.Done():
			if !errors.Is(context.Cause(ctx), context.DeadlineExceeded) { // the next attempt can use a late token
				cancel()
			}
			return "", noToken(ctx.Err())
		}
	}
}

// start calls GetToken, and frees t.fetching when that has returned or is overdue. Nobody
// can wait for its goroutine, because GetToken may ignore its context.
//
// A request that hangs looks like a slow sign-in, and the context may be its only timeout. So
// a call has the deadline of its attempt, and gets more time only after another has timed out.
func (t *tokens) start(ctx context.Context, round *tokenRound, failed chan<- error) context.CancelFunc {
	t.mu.Lock()
	grace := round.grace
	t.mu.Unlock()
	limit := longestSignIn
	if due, ok := ctx.Deadline(); ok {
		limit = min(limit, max(time.Until(due), grace))
	}
	deadline := time.Now().Add(limit)
	ctx, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline)
	go func() {
		defer cancel()
		defer context.AfterFunc(round.over, cancel)()
		release := sync.OnceFunc(func() { <-t.fetching })
		defer release()
		defer time.AfterFunc(t.patience, release).Stop()
		err := errors.New("GetToken exited its goroutine")
		defer func() {
			if cause := recover(); cause != nil {
				err = fmt.Errorf("panic: %v\n%s", cause, debug.Stack())
			}
			if err != nil && round.over.Err() == nil {
				failed <- inspectable(err)
			}
		}()
		err = t.call(ctx, round)
		if !time.Now().Before(deadline) { // a dialer can notice the deadline before ctx does
			t.extend(round, grace)
		}
	}()
	return cancel
}

// extend gives a round's later calls more time than the grace of one that has timed out.
func (t *tokens) extend(round *tokenRound, grace time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	round.grace = min(max(round.grace, shortSignIn, signInGrowth*grace), longestSignIn)
}

// call ends a round with the result of GetToken, unless another call has ended it.
func (t *tokens) call(ctx context.Context, round *tokenRound) error {
	if round.over.Err() != nil {
		return nil
	}
	began := time.Now()
	fresh, err := t.get(ctx)
	if err != nil {
		return err
	}
	if fresh = input.Trim(fresh); webPage.MatchString(fresh) {
		return errWebPage
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.round != round {
		return nil
	}
	if t.retired.Load() && t.last != nil && subjectOf(*t.last) != subjectOf(fresh) {
		return fmt.Errorf("the client was %w, and the new token is another user's", ErrClosed)
	}
	t.now, t.last, t.round, round.token = fresh, &fresh, newTokenRound(), fresh
	t.round.grace = min(2*time.Since(began), shortSignIn) // so that a slow token service is not interrupted at each refresh
	round.end()
	return nil
}
