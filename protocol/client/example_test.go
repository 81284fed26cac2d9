package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/wire"
)

// The examples talk to a small server in place of pushd, whose topic orders.eu has
// two events. For yours, leave out Servers or give its URL.

func Example() {
	ctx := context.Background()
	c, err := client.New(client.Options{Servers: []string{startServer()}})
	if err != nil {
		panic(err)
	}
	defer c.Close()

	sub, err := c.Subscribe(ctx, client.SubscribeOptions{Topics: []string{"orders.*"}, After: "earliest"})
	if err != nil {
		panic(err)
	}
	defer sub.Close()
	if _, err := c.Publish(ctx, "orders.eu", []byte("a cake")); err != nil {
		panic(err)
	}
	for event, err := range sub.All(ctx) {
		if err != nil {
			panic(err)
		}
		fmt.Printf("%d: %s\n", event.Offset, event.Data)
		if event.Offset == 3 {
			break
		}
	}
	// Output:
	// 1: one coffee
	// 2: two teas
	// 3: a cake
}

func ExampleClient_Publish() {
	c := newClient()
	defer c.Close()
	stored, err := c.Publish(context.Background(), "orders.eu", []byte("a cake"))
	fmt.Println(stored.Topic, stored.Offset, err)
	// Output: orders.eu 3 <nil>
}

func ExampleClient_PublishEvent() {
	c := newClient()
	defer c.Close()
	event := client.Event{
		Topic: "orders.eu", ID: "order-9", Type: "order.created",
		ContentType: "application/json", Data: []byte(`{"item":"cake"}`),
	}
	last := uint64(2)
	// The event is stored only if no other has come after the second one.
	stored, err := c.PublishEvent(context.Background(), event, client.PublishOptions{IfMatch: &last})
	fmt.Println(stored.ID, stored.Offset, err)
	// Output: order-9 3 <nil>
}

func ExampleClient_CancelScheduled() {
	ctx := context.Background()
	c := newClient()
	defer c.Close()
	reminder := client.Event{Topic: "orders.eu", Data: []byte("still unpaid"), Delay: time.Hour, ScheduleKey: "order-9"}
	if _, err := c.PublishEvent(ctx, reminder, client.PublishOptions{}); err != nil {
		panic(err)
	}

	// The order is paid within the hour, so the reminder is never published.
	wasPending, err := c.CancelScheduled(ctx, "orders.eu", "order-9")
	fmt.Println(wasPending, err)
	// Output: true <nil>
}

func ExampleClient_Scheduled() {
	c := newClient()
	defer c.Close()
	page, err := c.Scheduled(context.Background(), protocol.ScheduledQuery{Pattern: "orders.*"})
	if err != nil {
		panic(err)
	}
	for _, pending := range page.Events {
		fmt.Println(pending.Event.Topic, pending.Key, pending.Due.Format(time.RFC3339))
	}
	// Output: orders.eu order-8 2030-01-02T09:00:00Z
}

func ExampleClient_PublishBatch() {
	c := newClient()
	defer c.Close()
	stored, err := c.PublishBatch(context.Background(), []client.Event{
		{Topic: "orders.eu", Data: []byte("a cake")},
		{Topic: "orders.eu", Data: []byte("a pie")},
	})
	fmt.Println(len(stored), "stored, the last at offset", stored[1].Offset, err)
	// Output: 2 stored, the last at offset 4 <nil>
}

func ExampleClient_Subscribe() {
	c := newClient()
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	sub, err := c.Subscribe(ctx, client.SubscribeOptions{
		Topics: []string{"orders.eu"},
		After:  "-1", // the last event, and all that follow
		OnGap:  func(gap protocol.Gap) { fmt.Println("lost", gap.From, "to", gap.To) },
	})
	if err != nil {
		panic(err)
	}
	defer sub.Close()
	event, err := sub.Next(ctx)
	fmt.Println(string(event.Data), err)
	fmt.Println("later, start after", sub.Cursor())
	// Output:
	// two teas <nil>
	// later, start after c2
}

func ExampleSubscription_All() {
	c := newClient()
	defer c.Close()
	sub, err := c.Subscribe(context.Background(), client.SubscribeOptions{Topics: []string{"orders.eu"}, After: "earliest"})
	if err != nil {
		panic(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	for event, err := range sub.All(ctx) {
		if errors.Is(err, context.Canceled) {
			break // the program was asked to stop
		} else if err != nil {
			panic(err)
		}
		fmt.Println(string(event.Data))
		if event.Offset == 2 {
			cancel()
		}
	}
	sub.Close()
	// Output:
	// one coffee
	// two teas
}

func ExampleClient_History() {
	c := newClient()
	defer c.Close()
	page, err := c.History(context.Background(), []string{"orders.eu"}, "earliest", 100)
	for _, event := range page.Events {
		fmt.Println(string(event.Data))
	}
	fmt.Println("complete:", page.UpToDate, err)
	// Output:
	// one coffee
	// two teas
	// complete: true <nil>
}

func ExampleClient_Erase() {
	c := newClient()
	defer c.Close()
	ctx := context.Background()
	stored, err := c.Publish(ctx, "orders.eu", []byte("a card number"))
	if err == nil {
		err = c.Erase(ctx, stored.Topic, stored.Epoch, stored.Offset)
	}
	fmt.Println(stored.Offset, err)
	// Output: 3 <nil>
}

func ExampleClient_Writer() {
	c := newClient()
	defer c.Close()
	w := c.Writer(func(stored protocol.Published) { fmt.Println("stored at", stored.Offset) })
	defer w.Close()
	ctx := context.Background()
	for i := range 3 {
		if err := w.Write(ctx, client.Event{Topic: "orders.eu", Data: fmt.Append(nil, "order ", i)}); err != nil {
			panic(err)
		}
	}
	fmt.Println("all stored:", w.Flush(ctx))
	// Output:
	// stored at 3
	// stored at 4
	// stored at 5
	// all stored: <nil>
}

func ExampleClient_Publisher() {
	c := newClient()
	defer c.Close()
	p := c.Publisher()
	defer p.Close()
	var stored atomic.Int64
	var wg sync.WaitGroup
	for i := range 100 {
		wg.Go(func() {
			if _, err := p.Publish(context.Background(), client.Event{Topic: fmt.Sprint("users.", i), Data: []byte("hello")}); err == nil {
				stored.Add(1)
			}
		})
	}
	wg.Wait()
	fmt.Println(stored.Load(), "stored")
	// Output: 100 stored
}

func ExampleClient_Admin() {
	c := newClient()
	defer c.Close()
	info, err := c.Admin().Topic(context.Background(), "orders.eu")
	fmt.Println(info.Topic, "has", info.Events, "events", err)
	// Output: orders.eu has 2 events <nil>
}

func ExampleVerifyWebhook() {
	const secret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw" // that AddWebhook returned
	endpoint := func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err == nil {
			err = client.VerifyWebhook(secret, r.Header, body, time.Now())
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusUnauthorized)
			return
		}
		fmt.Println("an order:", string(body))
	}
	answer := httptest.NewRecorder()
	endpoint(answer, httptest.NewRequest(http.MethodPost, "/", strings.NewReader("forged")))
	fmt.Println(answer.Code)
	// Output: 401
}

func newClient() *client.Client {
	c, err := client.New(client.Options{Servers: []string{startServer()}})
	if err != nil {
		panic(err)
	}
	return c
}

// server answers as pushd would, from one list of events.
type server struct {
	mu     sync.Mutex // guards events
	events []wire.Envelope
}

func startServer() string {
	s := &server{}
	s.add(wire.Envelope{Topic: "orders.eu", Data: json.RawMessage(`"one coffee"`)})
	s.add(wire.Envelope{Topic: "orders.eu", Data: json.RawMessage(`"two teas"`)})
	return httptest.NewServer(s).URL
}

func (s *server) add(e wire.Envelope) protocol.Published {
	s.mu.Lock()
	defer s.mu.Unlock()
	e.Offset = uint64(len(s.events) + 1)
	e.Cursor = fmt.Sprint("c", e.Offset)
	s.events = append(s.events, e)
	return protocol.Published{Topic: e.Topic, Offset: e.Offset, ID: e.ID, Cursor: e.Cursor}
}

// after returns the events after a start position.
func (s *server) after(start string) []wire.Envelope {
	s.mu.Lock()
	defer s.mu.Unlock()
	var from int
	switch start {
	case "earliest":
	case "-1":
		from = len(s.events) - 1
	default:
		_, _ = fmt.Sscanf(start, "c%d", &from)
	}
	return s.events[from:]
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.Header.Get("Upgrade") != "":
		s.serveSocket(w, r)
	case r.URL.Path == "/v1/topics/orders.eu":
		_ = json.NewEncoder(w).Encode(protocol.TopicInfo{Topic: "orders.eu", Events: uint64(len(s.after("earliest")))})
	case r.URL.Path == "/v1/events" && r.Method == http.MethodPost:
		var answer wire.BatchResult
		for lines := json.NewDecoder(r.Body); lines.More(); {
			var e wire.Envelope
			_ = lines.Decode(&e)
			answer.Results = append(answer.Results, wire.PublishResult{Published: s.add(e)})
		}
		_ = json.NewEncoder(w).Encode(answer)
	case r.URL.Path == "/v1/scheduled":
		_, _ = io.WriteString(w, `{"scheduled":[{"topic":"orders.eu","id":"r8","data":"","schedule_key":"order-8","due":"2030-01-02T09:00:00Z","seq":1}]}`)
	case r.URL.Path == "/v1/topics/orders.eu/scheduled", r.URL.Path == "/v1/topics/orders.eu/erase":
		w.WriteHeader(http.StatusNoContent)
	case r.URL.Query().Has("delay"):
		delay, _ := time.ParseDuration(r.URL.Query().Get("delay"))
		_ = json.NewEncoder(w).Encode(protocol.Published{Topic: "orders.eu", Due: time.Now().Add(delay)})
	case r.Method == http.MethodPost:
		body, _ := io.ReadAll(r.Body)
		data, _ := json.Marshal(string(body))
		_ = json.NewEncoder(w).Encode(s.add(wire.Envelope{Topic: "orders.eu", ID: r.URL.Query().Get("id"), Data: data}))
	default:
		_ = json.NewEncoder(w).Encode(wire.Page{Events: s.after(r.URL.Query().Get("after")), UpToDate: true})
	}
}

// serveSocket answers the commands of a WebSocket. A subscription gets what is
// stored already, and is then asked to come back for more.
func (s *server) serveSocket(w http.ResponseWriter, r *http.Request) {
	u := ws.HTTPUpgrader{Protocol: func(p string) bool { return p == wire.SubprotocolJSON }}
	conn, _, _, err := u.Upgrade(r, w)
	if err != nil {
		return
	}
	defer func() { _ = conn.Close() }()
	for {
		frame, err := wsutil.ReadClientText(conn)
		if err != nil {
			return
		}
		for line := range strings.Lines(string(frame)) {
			var c wire.Command
			_ = json.Unmarshal([]byte(line), &c)
			if c.Publish != nil {
				stored := s.add(wire.Envelope{Topic: c.Publish.Topic})
				_ = wsutil.WriteServerText(conn, wire.AppendPublished(nil, c.ID, &stored))
				continue
			}
			answer := wire.AppendSubscribed(nil, c.ID, &wire.Subscribed{})
			for _, e := range s.after(c.Subscribe.After) {
				event, _ := json.Marshal(wire.Push{Event: &e})
				answer = append(append(answer, '\n'), event...)
			}
			_ = wsutil.WriteServerText(conn, append(answer, "\n"+`{"drain":{"after_ms":1}}`...))
		}
	}
}
