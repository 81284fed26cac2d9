package client

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// RefreshToken calls [Options].GetToken, and uses the result for later requests and
// connections. After an error, the previous token stays in use.
func (c *Client) RefreshToken(ctx context.Context) error {
	t := c.tokens()
	if t.get == nil {
		return ErrNoToken
	}
	_, err := t.fetch(ctx, t.peek())
	return err
}

// peek returns the token in use without fetching one.
func (t *tokens) peek() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.now
}

// subjectOf returns the unverified sub of a JWT. Other credentials are their own subject.
func subjectOf(token string) string {
	if !isJWT(token) {
		return token
	}
	var claims struct{ Sub string }
	payload, err := base64.RawURLEncoding.DecodeString(strings.Split(token, ".")[1])
	if err != nil || json.Unmarshal(payload, &claims) != nil {
		return token
	}
	return claims.Sub
}

// renew reports whether err denies a permission and there is a different token, which may
// grant it. used is what peek returned before the attempt.
func (t *tokens) renew(ctx context.Context, used string, err error) bool {
	renewed, _ := t.tryRenew(ctx, used, err)
	return renewed
}

// tryRenew is renew that also returns a failure of GetToken.
func (t *tokens) tryRenew(ctx context.Context, used string, err error) (renewed bool, failure error) {
	if code := protocol.CodeOf(err); err == nil || t.get == nil || code != protocol.Forbidden && code != protocol.Unauthorized {
		return false, nil
	}
	if used == "" { // the attempt has fetched its own
		used = t.peek()
	}
	ctx, cancel := context.WithTimeout(ctx, longestTimeout)
	defer cancel()
	fresh, err := t.fetch(ctx, used)
	return err == nil && fresh != used, err
}

// accepted notes that a server has accepted a token.
func (t *tokens) accepted() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.doubted = false
}

// askRenewing is ask with one more attempt if a new token may grant a missing permission.
func (c *Client) askRenewing(ctx context.Context, limit time.Duration, server string, r request) ([]byte, error) {
	used := c.tokens().peek()
	body, err := c.ask(ctx, limit, server, r)
	if c.tokens().renew(ctx, used, err) {
		return c.ask(ctx, limit, server, r)
	}
	return body, err
}

// refreshDue reports whether a push is the occasion to replace the socket's token. A server
// may warn of a short-lived token immediately, so a replacement is used for half of its
// lifetime. The reply to a delayed ping then wakes the reader.
func (k *socket) refreshDue(p *wire.Push) bool {
	if p.Token == nil {
		return p.ID != nil && *p.ID == reminderID
	}
	left, age := time.Duration(p.Token.ExpiresInMS)*time.Millisecond, time.Since(k.refreshed)
	if age >= left {
		return true
	}
	k.reminder.Reset((left - age) / 2)
	return false
}

func isJWT(token string) bool { return strings.Count(token, ".") == 2 }
