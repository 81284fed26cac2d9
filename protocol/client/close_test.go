package client

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pushd/pushd/protocol"
)

// tokenOf returns a distinct, unsigned token of a user.
func tokenOf(user string, serial int64) string {
	return fmt.Sprint("e30.", base64.RawURLEncoding.EncodeToString([]byte(`{"sub":"`+user+`"}`)), ".", serial)
}

// login is an application whose user changes. Its server stores each event with its token as the ID.
type login struct {
	user     atomic.Value
	issued   atomic.Int64
	fetching func()                           // runs in GetToken, after the user is known
	refusal  func(token string) protocol.Code // "" accepts the request
}

func (l *login) client(t *testing.T) *Client {
	t.Helper()
	l.user.Store("bob")
	server := fake(t, func(w http.ResponseWriter, r *http.Request) {
		token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		if l.refusal != nil {
			if code := l.refusal(token); code != "" {
				refuse(w, code)
				return
			}
		}
		_, _ = fmt.Fprintf(w, `{"id":%[1]q,"results":[{"id":%[1]q}],"events":[{"topic":"a","id":%[1]q,"data":""}],"cursor":"c"}`, token)
	})
	c, err := New(Options{Servers: []string{server}, GetToken: func(context.Context) (string, error) {
		token := tokenOf(l.user.Load().(string), l.issued.Add(1))
		if l.fetching != nil {
			l.fetching()
		}
		return token, nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func (l *login) switchTo(c *Client, user string) {
	c.Close()
	l.user.Store(user)
}

func wantSender(t *testing.T, c *Client, token string) {
	t.Helper()
	if got, err := c.Publish(t.Context(), "a", nil); err != nil || got.ID != token {
		t.Errorf("got the token %s and error %v, want %s", got.ID, err, token)
	}
}

func TestCloseDiscardsAFetchedToken(t *testing.T) {
	var l login
	c := l.client(t)
	wantSender(t, c, tokenOf("bob", 1))
	l.switchTo(c, "cy")
	wantSender(t, c, tokenOf("cy", 2))
}

func TestCloseDiscardsATokenThatIsBeingFetched(t *testing.T) {
	var l login
	c := l.client(t)
	l.fetching = func() {
		l.fetching = nil
		l.switchTo(c, "cy")
	}
	wantSender(t, c, tokenOf("bob", 1))
	wantSender(t, c, tokenOf("cy", 2))
}

func TestARetryAfterCloseKeepsItsToken(t *testing.T) {
	var l login
	c := l.client(t)
	l.refusal = func(string) protocol.Code {
		if l.user.Load() == "cy" {
			return ""
		}
		l.switchTo(c, "cy")
		return protocol.NoLeader
	}
	wantSender(t, c, tokenOf("bob", 1))
	wantSender(t, c, tokenOf("cy", 2))
}

func TestASubscriptionThatOutlivesCloseRenewsOnlyItsOwnUsersToken(t *testing.T) {
	var l login
	var expired atomic.Value
	l.refusal = func(token string) protocol.Code {
		if token == expired.Load() {
			return protocol.TokenExpired
		}
		return ""
	}
	c := l.client(t)
	s := subscribe(t, c, SubscribeOptions{Transport: ShortPoll})
	c.Close()
	for serial := range int64(2) {
		if got, err := s.Next(t.Context()); err != nil || got.ID != tokenOf("bob", serial+1) {
			t.Fatalf("got the token %s and error %v, want bob's token %d", got.ID, err, serial+1)
		}
		expired.Store(tokenOf("bob", serial+1))
	}
	l.user.Store("cy")
	if got, err := s.Next(t.Context()); !errors.Is(err, ErrClosed) {
		t.Errorf("got the token %s and error %v, want %v", got.ID, err, ErrClosed)
	}
}

func TestAWriterThatOutlivesCloseKeepsItsToken(t *testing.T) {
	var l login
	c := l.client(t)
	wantSender(t, c, tokenOf("bob", 1))
	var got string
	w := c.Writer(func(p protocol.Published) { got = p.ID })
	defer w.Close()
	l.switchTo(c, "cy")
	wantSender(t, c, tokenOf("cy", 2))
	if err := errors.Join(w.Write(t.Context(), Event{Topic: "a"}), w.Flush(t.Context())); err != nil || got != tokenOf("bob", 1) {
		t.Errorf("got the token %s and error %v, want bob's", got, err)
	}
}

func TestCloseKeepsTheOnlyToken(t *testing.T) {
	c, _ := New(Options{Servers: []string{guarded(t, "key")}, Token: "key"})
	c.Close()
	if _, err := c.Publish(t.Context(), "a", nil); err != nil {
		t.Error(err)
	}
}
