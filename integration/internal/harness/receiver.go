package harness

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

// Receiver is an endpoint: it notes what comes, and answers as it is told.
type Receiver struct {
	T      testing.TB
	Server *httptest.Server
	answer func(n int, d Delivery) int // status of the n-th request, from 1; nil: 200

	mu   sync.Mutex // guards what follows
	got  []Delivery
	News chan struct{} // capacity 1
}

// Delivery is one request.
type Delivery struct {
	ID, Topic, Body string
	Attempt         string
	Header          http.Header
	at              time.Time
}

func NewReceiver(t testing.TB, answer func(n int, d Delivery) int) *Receiver {
	t.Helper()
	return NewReceiverAt(t, "127.0.0.1", answer)
}

func NewReceiverAt(t testing.TB, host string, answer func(n int, d Delivery) int) *Receiver {
	t.Helper()
	r := &Receiver{T: t, answer: answer, News: make(chan struct{}, 1)}
	l, err := net.Listen("tcp", host+":0")
	if err != nil {
		t.Fatal(err)
	}
	r.Server = httptest.NewUnstartedServer(r)
	_ = r.Server.Listener.Close()
	r.Server.Listener = l
	r.Server.Start()
	t.Cleanup(r.Server.Close)
	return r
}

func (r *Receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if err != nil {
		return // cut off: not received
	}
	d := Delivery{req.Header.Get("Webhook-Id"), req.Header.Get("Pushd-Topic"), string(body), req.Header.Get("Pushd-Attempt"), req.Header.Clone(), time.Now()}
	r.mu.Lock()
	r.got = append(r.got, d)
	n := len(r.got)
	r.mu.Unlock()
	status := http.StatusOK
	if r.answer != nil {
		status = r.answer(n, d)
	}
	w.WriteHeader(status)
	select {
	case r.News <- struct{}{}:
	default:
	}
}

func (r *Receiver) Deliveries() []Delivery {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.got)
}

// Wait returns what came once enough says that it is.
func (r *Receiver) Wait(what string, enough func([]Delivery) bool) []Delivery {
	r.T.Helper()
	deadline := time.After(ReadyWithin)
	for {
		got := r.Deliveries()
		if enough(got) {
			return got
		}
		select {
		case <-r.News:
		case <-deadline:
			r.T.Fatalf("waiting for %s: got %d requests", what, len(got))
		}
	}
}

func AtLeast(n int) func([]Delivery) bool { return func(got []Delivery) bool { return len(got) >= n } }

// WithoutRepeats returns the first delivery of each event, as a receiver that deduplicates by webhook-id sees them.
func WithoutRepeats(got []Delivery) (first []Delivery) {
	seen := map[string]bool{}
	for _, d := range got {
		if !seen[d.ID] {
			seen[d.ID], first = true, append(first, d)
		}
	}
	return first
}

// Summed is what a receiver got: how many different events, how many of them
// again, and which topics were first delivered out of order.
func Summed(got []Delivery) (events map[string]bool, again int, disordered []string) {
	events = map[string]bool{}
	last := map[string]int{}
	ids := map[string]string{}
	for _, d := range got {
		what := d.Topic + "/" + d.Body
		if id, known := ids[what]; known {
			again++
			if id != d.ID {
				disordered = append(disordered, what+" under two ids")
			}
			continue
		}
		var n int
		_, _ = fmt.Sscan(d.Body, &n)
		if n < last[d.Topic] {
			disordered = append(disordered, what)
		}
		events[what], ids[what], last[d.Topic] = true, d.ID, n
	}
	return events, again, disordered
}

// Drained waits until the webhook has no lag, and returns what came.
func (r *Receiver) Drained(p *Process, id string) []Delivery {
	r.T.Helper()
	p.Wait("no lag", func() error {
		var w protocol.Webhook
		if status := p.WebhookCall("GET", "/"+id, "", &w); status != http.StatusOK || w.Lag.Events != 0 {
			return fmt.Errorf("%d %+v", status, w)
		}
		return nil
	})
	return r.Deliveries()
}

// AwaitMore waits until n more requests have come.
func (r *Receiver) AwaitMore(what string, n int) {
	r.T.Helper()
	r.Wait(what, AtLeast(len(r.Deliveries())+n))
}

// WantAll checks that all that was acknowledged came, no more than most of it
// again and, if asked for, in order.
func (r *Receiver) WantAll(p *Process, id string, published map[string]int, most int, ordered bool) {
	r.T.Helper()
	r.Drained(p, id)
	lost := r.missing(published)
	_, again, disordered := Summed(r.Deliveries())
	r.T.Logf("%d acknowledged, %d lost, %d came again", Total(published), len(lost), again)
	if len(lost) > 0 || again > most {
		r.T.Errorf("%d of %d acknowledged events never came: %v; %d came again; want none, at most %d", len(lost), Total(published), lost[:min(len(lost), 10)], again, most)
	}
	if ordered && len(disordered) > 0 {
		r.T.Errorf("first deliveries out of order: %v", disordered[:min(len(disordered), 10)])
	}
}

// missing is what has not come a while after the webhook had no lag, which a leader
// may say that has not applied all of the one before it.
func (r *Receiver) missing(published map[string]int) (lost []string) {
	for late := time.After(5 * time.Second); ; {
		events, _, _ := Summed(r.Deliveries())
		lost = lost[:0]
		for topic, count := range published {
			for n := range count {
				if what := fmt.Sprint(topic, "/", n); !events[what] {
					lost = append(lost, what)
				}
			}
		}
		if len(lost) == 0 {
			return nil
		}
		select {
		case <-r.News:
		case <-late:
			return lost
		}
	}
}
