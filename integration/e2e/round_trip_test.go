package e2e

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/client"
)

// roundTrips are events that must come back as they are.
var roundTrips = []client.Event{
	{Data: []byte("one coffee")},
	{Data: []byte(`"quoted" {"a": 1}`)},
	{Data: []byte("42")},
	{Data: []byte{}},
	{Data: []byte("grüße\r\n\x00 <b> \u2028"), ContentType: "text/html; charset=utf-8"},
	{Data: []byte{0xff, 0, 1}},
	{Data: []byte("PNG"), ContentType: "image/png"},
	{Data: []byte(`{"b":[1, 2.50],"a":"x"}`), ContentType: "application/json"},
	{Data: []byte(`"text"`), ContentType: "application/json", Type: "会議", ID: "номер 1", Headers: map[string]string{"kind": "é", "a b": "c"}},
}

func TestTheGoClientReturnsEventsAsTheyWerePublished(t *testing.T) {
	t.Parallel()
	node := harness.StartCluster(t, 1)[0]
	c := harness.NewTestClient(t, []*harness.Process{node}, 0)
	p := c.Publisher()
	defer p.Close()
	publish := map[string]func(client.Event) error{
		"request": func(e client.Event) error {
			_, err := c.PublishEvent(t.Context(), e, client.PublishOptions{})
			return err
		},
		"batch":     func(e client.Event) error { _, err := c.PublishBatch(t.Context(), []client.Event{e}); return err },
		"publisher": func(e client.Event) error { _, err := p.Publish(t.Context(), e); return err },
	}
	for way, send := range publish {
		topic := "round." + way
		for _, e := range roundTrips {
			if e.Topic = topic; send(e) != nil {
				t.Fatalf("%s of %q: %v", way, e.Data, send(e))
			}
		}
		check := func(how string, i int, got client.Event) {
			t.Helper()
			w := roundTrips[i]
			if !bytes.Equal(got.Data, w.Data) || got.Type != w.Type || w.ID != "" && got.ID != w.ID || fmt.Sprint(got.Headers) != fmt.Sprint(w.Headers) ||
				got.Offset != uint64(i+1) || w.ContentType != "" && got.ContentType != w.ContentType {
				t.Errorf("published by %s, read by %s: got %+v, want %+v", way, how, got, w)
			}
		}
		for _, via := range []client.Transport{client.WebSocket, client.SSE, client.LongPoll, client.ShortPoll} {
			sub, err := c.Subscribe(t.Context(), client.SubscribeOptions{Topics: []string{topic}, After: "earliest", Transport: via})
			if err != nil {
				t.Fatal(err)
			}
			for i := range roundTrips {
				got, err := sub.Next(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				check(string(via), i, got)
			}
			sub.Close()
		}
		page, err := c.History(t.Context(), []string{topic}, "earliest", 0)
		if err != nil || len(page.Events) != len(roundTrips) {
			t.Fatalf("got %d events, %v, want %d", len(page.Events), err, len(roundTrips))
		}
		for i, got := range page.Events {
			check("history", i, got)
		}
	}
}
