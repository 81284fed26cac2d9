package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/sleep"
)

// takesGood serves subscriptions and publishes on every transport, and fails the test for any token but "good".
func takesGood(t *testing.T) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Authorization"); got != "Bearer good" {
			t.Errorf("got Authorization %q, want the good token", got)
		}
		switch {
		case r.Header.Get("Upgrade") != "":
			if conn, _, _, err := ws.UpgradeHTTP(r, w); err == nil {
				_, _ = wsutil.ReadClientText(conn)
				_ = wsutil.WriteServerText(conn, []byte(`{"id":1,"subscribed":{"cursor":"c"}}`))
				_, _ = io.Copy(io.Discard, conn)
			}
		case r.Header.Get("Accept") == "text/event-stream":
			w.Header().Set("Content-Type", "text/event-stream")
			_, _ = io.WriteString(w, "id: c\nevent: pushd.position\ndata: {}\n\n")
		default:
			_, _ = io.WriteString(w, `{"events":[],"cursor":"c"}`)
		}
	}
}

func TestASubscriptionSurvivesOneBadCallOfGetToken(t *testing.T) {
	for name, misbehave := range map[string]func(ended <-chan struct{}) string{
		"hangs":                func(ended <-chan struct{}) string { <-ended; return "obsolete" },
		"panics":               func(<-chan struct{}) string { panic("no session") },
		"returns a login page": func(<-chan struct{}) string { return "<!DOCTYPE html>\n<form></form>" },
		"returns a short page": func(<-chan struct{}) string { return "<p>Sign in</p>" },
	} {
		for _, transport := range []Transport{"", SSE, LongPoll, ShortPoll} {
			t.Run(name+"/"+string(transport), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					var calls atomic.Int32
					c := inBubble(t, Options{GetToken: func(context.Context) (string, error) {
						if calls.Add(1) == 1 {
							return misbehave(t.Context().Done()), nil
						}
						return "good", nil
					}}, takesGood(t))
					var reported error
					began := time.Now()
					s := subscribe(t, c, SubscribeOptions{Transport: transport, OnDisconnect: func(err error) { reported = err }})
					if took := time.Since(began); !errors.Is(reported, ErrNoToken) || took > 30*time.Second {
						t.Errorf("got %v, and a subscription after %s; want %v, and at most 30s", reported, took, ErrNoToken)
					}
					if transport == "" && s.via != WebSocket {
						t.Errorf("got the transport %s, want %s", s.via, WebSocket)
					}
				})
			})
		}
	}
}

func TestALateTokenIsUsedAndEndsTheOtherCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls, running atomic.Int32
		c := inBubble(t, Options{GetToken: func(ctx context.Context) (string, error) {
			running.Add(1)
			defer running.Add(-1)
			if calls.Add(1) == 1 && sleep.For(ctx, 3*time.Minute) {
				return "good", nil
			}
			<-ctx.Done()
			return "", ctx.Err()
		}}, takesGood(t))
		began := time.Now()
		subscribe(t, c, SubscribeOptions{})
		synctest.Wait()
		if took := time.Since(began); took > 3*time.Minute+longestReconnect || calls.Load() < 2 || running.Load() > 0 {
			t.Errorf("got a subscription after %s and %d calls, of which %d still run; want about 3m, several and none", took, calls.Load(), running.Load())
		}
	})
}

func TestAPublishEndsWithItsContextWhileGetTokenHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := inBubble(t, Options{GetToken: func(context.Context) (string, error) { <-t.Context().Done(); return "", nil }}, takesGood(t))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		if _, err := c.Publish(ctx, "a", nil); !errors.Is(err, ErrNoToken) || time.Since(began) != time.Second {
			t.Errorf("got %v after %s, want %v after 1s", err, time.Since(began), ErrNoToken)
		}
	})
}

func TestATokenThatNoHeaderCanCarryIsReplaced(t *testing.T) {
	for _, bad := range []string{"two\nlines", strings.Repeat("x", 60_000)} {
		synctest.Test(t, func(t *testing.T) {
			var calls atomic.Int32
			c := inBubble(t, Options{GetToken: func(context.Context) (string, error) {
				if calls.Add(1) == 1 {
					return bad, nil
				}
				return "good", nil
			}}, takesGood(t))
			if _, err := c.Publish(t.Context(), "a", nil); err != nil {
				t.Errorf("after the token %.20q: got %v, want no error", bad, err)
			}
		})
	}
}

func TestASlowSignInOutlastsTheAttemptThatBeganIt(t *testing.T) {
	for _, transport := range []Transport{WebSocket, SSE, LongPoll, ShortPoll} {
		t.Run(string(transport), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := inBubble(t, Options{GetToken: func(ctx context.Context) (string, error) {
					sleep.For(ctx, time.Minute)
					return "good", ctx.Err()
				}}, takesGood(t))
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
				defer cancel()
				s, err := c.Subscribe(ctx, SubscribeOptions{Topics: []string{"a"}, Transport: transport})
				if err != nil {
					t.Fatal(err)
				}
				s.Close()
			})
		})
	}
}

func TestADeniedSubscriptionWaitsForGetTokenToRecover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		signIn := time.Now().Add(time.Minute)
		var polls atomic.Int32
		c := inBubble(t, Options{Token: "first", GetToken: func(context.Context) (string, error) {
			if time.Now().Before(signIn) {
				return "<html>Sign in</html>", nil
			}
			return "good", nil
		}}, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case polls.Add(1) == 1:
				_, _ = io.WriteString(w, `{"events":[],"cursor":"c"}`)
			case r.Header.Get("Authorization") != "Bearer good":
				refuse(w, protocol.Forbidden)
			default:
				_, _ = io.WriteString(w, `{"events":[{"topic":"a","offset":1,"data":1}],"cursor":"d"}`)
			}
		})
		if _, err := subscribe(t, c, SubscribeOptions{Transport: ShortPoll}).Next(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
