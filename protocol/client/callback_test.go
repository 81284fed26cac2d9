package client

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestANilPointerAsAHandlersErrorFailsOnlyItsAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failure *url.Error
		failures := map[string]error{"bare": failure, "wrapped": fmt.Errorf("fetch: %w", failure)}
		f := newFakeConsumer("bare", "wrapped", "good")
		reported, err := consumeFor(t, inBubble(t, Options{}, f.serve), time.Second, 1, func(_ context.Context, d LeasedEvent) error {
			return failures[d.Receipt]
		})
		f.want(t, "nack bare", "nack wrapped", "ack good")
		if err != nil || !strings.Contains(reported, "*url.Error") {
			t.Errorf("got %v and the reports %q, want nil and the error's type", err, reported)
		}
	})
}

func TestANilPointerAsACallbacksErrorFailsOnlyItsRequest(t *testing.T) {
	var failure *url.Error
	dial := func(context.Context, string, string) (net.Conn, error) { return nil, failure }
	for name, o := range map[string]Options{
		"GetToken": {Dial: dial, GetToken: func(context.Context) (string, error) { return "", failure }},
		"Dial":     {Dial: dial},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, err := New(o)
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				_, err = c.Pull(t.Context(), "jobs", PullOptions{})
				if err == nil || !strings.Contains(err.Error(), "*url.Error") {
					t.Errorf("got %v, want an error that names the type", err)
				}
			})
		})
	}
}
