package harness

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol/client"
)

// WantEphemeralBurst publishes at one node before the subscribers of another read anything, so that a large burst fills
// their sockets. Each of them must get every event, in order.
func WantEphemeralBurst(t *testing.T, from, to *Process, batches, perBatch int, transports ...client.Transport) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), ReadyWithin)
	defer cancel()
	topic := fmt.Sprint("burst.", batches)
	var subs []*client.Subscription
	for _, via := range transports {
		c, err := client.New(client.Options{Servers: []string{to.URL("")}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		sub, err := c.Subscribe(ctx, client.SubscribeOptions{Topics: []string{topic}, Transport: via})
		if err != nil {
			t.Fatal(err)
		}
		defer sub.Close()
		subs = append(subs, sub)
	}
	for batch := range batches {
		var body strings.Builder
		for i := range perBatch {
			fmt.Fprintf(&body, `{"topic":%q,"id":"%d","data":"%2000s"}`+"\n", topic, batch*perBatch+i, "")
		}
		if status, text, err := from.Do(ctx, http.MethodPost, "/v1/events", body.String(), "Pushd-Ack", "none"); err != nil || status >= 300 {
			t.Fatalf("got %d %s, %v", status, text, err)
		}
	}
	for n, sub := range subs {
		for i := range batches * perBatch {
			if e, err := sub.Next(ctx); err != nil || e.ID != fmt.Sprint(i) || e.Offset != 0 {
				t.Fatalf("%s: got event %q with offset %d, %v, want event %d without one", transports[n], e.ID, e.Offset, err, i)
			}
		}
	}
}
