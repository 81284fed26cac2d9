package dispatch

import (
	"net/http"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestTheAttemptLogListsResendsButNotTestRequests(t *testing.T) {
	testCluster(t, 2, trusting, func(t *testing.T, c *cluster) {
		c.publishMany("a", 1)
		w := c.create(protocol.WebhookSpec{Topics: []string{"a"}})
		for i, want := range []struct {
			status   int
			response string
		}{{500, "busy"}, {200, ""}} {
			c.network.serve("a.example", func(request) (int, http.Header, error) {
				return want.status, http.Header{"Test-Body": {"busy"}}, nil
			})
			time.Sleep(time.Second)
			if _, err := c.Resend(t.Context(), w.ID, protocol.WebhookResend{Topic: "a", Offset: 1}); err != nil {
				t.Fatal(err)
			}
			if _, err := c.Test(t.Context(), w.ID); err != nil {
				t.Fatal(err)
			}
			list, err := c.Attempts(t.Context(), w.ID, protocol.WebhookAttemptQuery{Limit: 10})
			if err != nil || len(list.Attempts) != i+1 {
				t.Fatalf("got %+v (%v), want %d attempts", list, err, i+1)
			}
			got := list.Attempts[0]
			if *got.Status != want.status || got.Response != want.response || got.Offset != 1 || got.URL != w.URL || got.Time.IsZero() || got.NextAttempt != nil {
				t.Errorf("got %+v, want %+v for offset 1, without a retry", got, want)
			}
		}
	})
}
