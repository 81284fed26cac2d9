package client

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/protocol/sleep"
)

// tokenCache returns a GetToken that holds a lock during its request, and has no timeout but its context.
// Request n, from 1, takes the time that delay returns.
func tokenCache(delay func(n int32) time.Duration) func(context.Context) (string, error) {
	var requests atomic.Int32
	lock := make(chan struct{}, 1) // a mutex would stop the bubble's clock
	return func(ctx context.Context) (string, error) {
		lock <- struct{}{}
		defer func() { <-lock }()
		sleep.For(ctx, delay(requests.Add(1)))
		return "good", ctx.Err()
	}
}

// hangs is the delay of a token service that never responds to its first requests.
func hangs(requests int32) func(int32) time.Duration {
	return func(n int32) time.Duration {
		if n <= requests {
			return time.Hour
		}
		return 0
	}
}

func lasts(d time.Duration) func(int32) time.Duration {
	return func(int32) time.Duration { return d }
}

// untilSuccess repeats a call, and returns how long it has taken to succeed. It ends what the calls have left running.
func untilSuccess(call func() error) time.Duration {
	began := time.Now()
	for call() != nil && time.Since(began) < time.Hour {
		time.Sleep(time.Millisecond)
	}
	took := time.Since(began)
	time.Sleep(longestSignIn)
	return took
}

func TestAPublishOutlivesHungTokenRequestsAndSlowSignIns(t *testing.T) {
	for name, test := range map[string]struct {
		delay func(int32) time.Duration
		want  time.Duration
	}{
		"one hung request":       {hangs(1), 4 * time.Second},
		"two hung requests":      {hangs(2), 25 * time.Second},
		"a sign-in of 2s":        {lasts(2 * time.Second), 2 * time.Second},
		"a sign-in of 20s":       {lasts(20 * time.Second), 24 * time.Second},
		"a sign-in of a minute":  {lasts(time.Minute), 2 * time.Minute},
		"a sign-in of 5 minutes": {lasts(5 * time.Minute), 12 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := inBubble(t, Options{GetToken: tokenCache(test.delay)}, takesGood(t))
				took := untilSuccess(func() error {
					_, err := c.Publish(t.Context(), "a", nil)
					return err
				})
				if took > test.want {
					t.Errorf("got a publish after %s, want at most %s", took, test.want)
				}
			})
		})
	}
}

func TestASignInOutlastsTheAttemptsOfASubscription(t *testing.T) {
	for _, transport := range []Transport{SSE, LongPoll, ShortPoll} {
		synctest.Test(t, func(t *testing.T) {
			const signIn = 8 * time.Second
			c := inBubble(t, Options{GetToken: tokenCache(lasts(signIn))}, takesGood(t))
			took := untilSuccess(func() error {
				s, err := c.Subscribe(t.Context(), SubscribeOptions{Topics: []string{"a"}, Transport: transport})
				if err == nil {
					s.Close()
				}
				return err
			})
			if took > signIn+time.Second {
				t.Errorf("transport %v: got a subscription after %s, want it after one sign-in", transport, took)
			}
		})
	}
}

func TestASlowTokenServiceIsInterruptedOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const delay = 4 * time.Second
		c := inBubble(t, Options{GetToken: tokenCache(lasts(delay))}, takesGood(t))
		publish := func() error {
			_, err := c.Publish(t.Context(), "a", nil)
			return err
		}
		untilSuccess(publish)
		c.tokens().drop("good")
		if took := untilSuccess(publish); took > delay+time.Second {
			t.Errorf("got a publish after %s, want it after one call of GetToken", took)
		}
	})
}

func TestAHungTokenRequestEndsWithTheAttemptThatMadeIt(t *testing.T) {
	for name, test := range map[string]struct {
		call func(context.Context, *Client) error
		want time.Duration
	}{
		"a pull that may wait for longer than GetToken is waited for": {func(ctx context.Context, c *Client) error {
			_, err := c.retry(ctx, request{method: "POST", path: "/", wait: 30 * time.Second})
			return err
		}, defaultTimeout + 30*time.Second},
		"RefreshToken with a deadline": {func(ctx context.Context, c *Client) error {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			return c.RefreshToken(ctx)
		}, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := inBubble(t, Options{GetToken: tokenCache(hangs(1))}, takesGood(t))
				took := untilSuccess(func() error { return test.call(t.Context(), c) })
				if want := test.want + time.Second; took > want {
					t.Errorf("got a success after %s, want at most %s", took, want)
				}
			})
		})
	}
}

func TestATokenResetsTheLimitOfGetToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		everyOtherHangs := func(n int32) time.Duration { return time.Duration(n%2) * time.Hour }
		c := inBubble(t, Options{GetToken: tokenCache(everyOtherHangs)}, takesGood(t))
		for round := range 3 {
			took := untilSuccess(func() error {
				_, err := c.Publish(t.Context(), "a", nil)
				return err
			})
			if want := defaultTimeout + time.Second; took > want {
				t.Errorf("token %d: got a publish after %s, want at most %s", round, took, want)
			}
			c.tokens().drop("good")
		}
	})
}

func TestAPublishUsesATokenThatIgnoresItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		c := inBubble(t, Options{GetToken: func(context.Context) (string, error) {
			calls.Add(1)
			time.Sleep(10 * time.Second)
			return "good", nil
		}}, takesGood(t))
		began := time.Now()
		_, err := c.Publish(t.Context(), "a", nil)
		if took := time.Since(began); err != nil || took > 11*time.Second || calls.Load() != 1 {
			t.Errorf("got %v after %s and %d calls, want success after 10s and one call", err, took, calls.Load())
		}
	})
}
