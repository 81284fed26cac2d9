package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/protocol/wire"
)

// ErrNoToken means that [Options].GetToken failed.
var ErrNoToken = errors.New("no token to connect with")

// tokens keeps the token in use, from one [Client.Close] to the next.
type tokens struct {
	get      func(ctx context.Context) (string, error) // nil: there is only one token
	fetching chan struct{}                             // capacity 1: held during a call of get, until that is overdue
	patience time.Duration                             // after which a call of get is overdue
	retired  atomic.Bool                               // the client was closed, so get may speak for another user

	mu      sync.Mutex  // guards what follows
	now     string      // "": get is to be asked
	last    *string     // the latest token, even if it was dropped; nil before the first
	round   *tokenRound // produces the next token
	doubted bool        // a server has refused the last token at once
}

func newTokens(first string, get func(ctx context.Context) (string, error), patience time.Duration) *tokens {
	t := &tokens{get: get, now: first, fetching: make(chan struct{}, 1), patience: patience, round: newTokenRound()}
	if first != "" {
		t.last = &first
	}
	return t
}

// current returns the token in use.
func (t *tokens) current(ctx context.Context) (string, error) {
	if now := t.peek(); now != "" || t.get == nil {
		return now, nil
	}
	return t.fetch(ctx, "")
}

func noToken(cause error) error { return fmt.Errorf("%w: %w", ErrNoToken, cause) }

// drop forgets a token that has expired, if it is still in use. It returns false if
// there is no other.
func (t *tokens) drop(used string) bool {
	if t.get == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.now == used {
		t.now = ""
	}
	return true
}

// replace is drop for a token that a server has closed a connection for. accepted
// means that the server had taken it before. It returns false, too, if the token
// before was refused as well, so that GetToken is not called for ever.
func (t *tokens) replace(used string, accepted bool) bool {
	t.mu.Lock()
	if t.get != nil && t.now != used { // another connection was refused for the same token
		t.mu.Unlock()
		return true
	}
	again := !accepted && t.doubted
	t.doubted = !accepted && !again
	t.mu.Unlock()
	return !again && t.drop(used)
}

// authorize adds the token in use to a request, and returns it.
func (c *Client) authorize(ctx context.Context, h http.Header) (used string, err error) {
	if used, err = c.tokens().current(ctx); used != "" {
		h.Set("Authorization", "Bearer "+used)
	}
	return used, err
}

// checkSendable drops a token that no HTTP header can carry, because no server will ever reject it.
func (t *tokens) checkSendable(token string) error {
	control := func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f }
	if (len(token) > maxHeaderBytes || strings.ContainsFunc(token, control)) && t.drop(token) {
		return noToken(errors.New("the token is too long for an HTTP header, or has a character such as a line break"))
	}
	return nil
}

// refresh sends another token, as the last one expires soon. If there is none, the
// server will close the connection then.
func (k *socket) refresh(ctx context.Context, t *tokens) error {
	if !t.drop(k.token) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, longestTimeout)
	defer cancel()
	fresh, err := t.current(ctx)
	if err != nil {
		return err
	}
	k.token, k.refreshed = fresh, time.Now()
	return k.command(wire.Command{ID: new(uint64(refreshID)), Refresh: &wire.RefreshCommand{Token: fresh}})
}

// The ids of a socket's commands. Its subscribe has 1, and publishes count from 1.
const (
	reminderID = 0
	refreshID  = 2
	statusID   = 3
)
