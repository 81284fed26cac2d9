package simulation

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/witness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

const pushKey = "yfWPiYE-n46HLnH0KqZOF1fJJU3MYrct3AELtAQ-oRw" // a private VAPID key

const (
	pushKeys     = `{"p256dh":"BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4","auth":"BTBZMqHH6r4Tts7J_aSIgg"}`
	pushSecret   = "s3cr3tPath"
	pushOverhead = 103 // bytes that encryption adds to a payload
)

// pushReply is how the fake push services treat a request. The zero value accepts it.
type pushReply struct {
	status     int
	retryAfter string
	after      time.Duration // before the response
	broken     bool          // the transport fails with an error that contains the URL
	err        error         // or with this one
}

type pushRequest struct {
	header  http.Header
	payload int // bytes
	at      time.Time
}

// pushWorld is a simulated cluster with Web Push. It replaces the nodes' transport, so no request leaves the process.
type pushWorld struct {
	*sim
	api clockClient

	mu       sync.Mutex               // guards what follows
	replies  map[string][]pushReply   // by device or host; the last one repeats
	requests map[string][]pushRequest // by device
	inFlight map[string]int           // by host
	peak     map[string]int
	log      bytes.Buffer
}

// inPushWorld runs a test on a cluster whose consumer webpush covers users.*.
func inPushWorld(t *testing.T, nodes int, test func(w *pushWorld)) {
	t.Parallel()
	inSim(t, func(t *testing.T, s *sim) {
		w := &pushWorld{sim: s, api: s.clockClient(), replies: map[string][]pushReply{}, requests: map[string][]pushRequest{}, inFlight: map[string]int{}, peak: map[string]int{}}
		w.api.client.Timeout = 30 * time.Second
		keyFile, withKeys := filepath.Join(s.dir, "webpush.key"), s.adjust
		if err := os.WriteFile(keyFile, []byte(pushKey), 0o600); err != nil {
			t.Fatal(err)
		}
		s.adjust = func(c *Config) {
			withKeys(c)
			c.WebPushKeyFile, c.WebPushSubject, c.Machine.Endpoints = keyFile, "mailto:ops@example.com", w
			c.WebPushAllowHosts = []string{"a.test", "b.test", "c.test", "d.test", "e.test", "f.test"}
			c.Log = slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelDebug}))
		}
		if nodes == simFounders {
			s.found()
		} else {
			s.start(0)
			s.within(time.Minute, "a ready node", func() bool { return s.node(0).CheckReady() == nil })
		}
		w.must(http.MethodPut, "/v1/consumers/webpush", `{"topics":["users.*"]}`)
		test(w)
		if strings.Contains(w.logged(), pushSecret) {
			t.Errorf("the log contains an endpoint:\n%s", w.logged())
		}
	})
}

func (w *pushWorld) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.log.Write(line)
}

func (w *pushWorld) logged() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.log.String()
}

func (w *pushWorld) RoundTrip(r *http.Request) (*http.Response, error) {
	reply := w.arrive(r)
	defer func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.inFlight[r.URL.Host]--
	}()
	select {
	case <-time.After(reply.after):
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
	if reply.err != nil {
		return nil, reply.err
	}
	if reply.broken {
		return nil, errors.New("malformed HTTP response POST " + r.URL.Path)
	}
	if reply.status == 0 {
		reply.status = http.StatusCreated
	}
	body := io.NopCloser(strings.NewReader("no such luck at " + r.URL.String()))
	return &http.Response{StatusCode: reply.status, Header: http.Header{"Retry-After": {reply.retryAfter}}, Body: body}, nil
}

func (w *pushWorld) arrive(r *http.Request) (reply pushReply) {
	w.mu.Lock()
	defer w.mu.Unlock()
	host := r.URL.Host
	name := host + "/" + filepath.Base(r.URL.Path)
	w.requests[name] = append(w.requests[name], pushRequest{r.Header, int(r.ContentLength) - pushOverhead, time.Now()})
	w.inFlight[host]++
	w.peak[host] = max(w.peak[host], w.inFlight[host])
	for _, key := range []string{name, host} {
		if script := w.replies[key]; len(script) > 0 {
			w.replies[key] = script[min(1, len(script)-1):]
			return script[0]
		}
	}
	return reply
}

// reply scripts the responses to a device, such as a.test/phone, or to a host.
func (w *pushWorld) reply(to string, script ...pushReply) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.replies[to] = script
}

func (w *pushWorld) received(name string) []pushRequest {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.requests[name]
}

func (w *pushWorld) wantRequests(name string, count int) []pushRequest {
	w.Helper()
	got := w.received(name)
	if len(got) != count {
		w.Fatalf("%s: got %d requests, want %d", name, len(got), count)
	}
	return got
}

func (w *pushWorld) try(method, path, body string) (string, error) {
	return w.api.send(w.up()[0], witness.AdminKey, method, path, body)
}

func (w *pushWorld) must(method, path, body string) string {
	w.Helper()
	return w.api.must(w.up()[0], method, path, body)
}

func (w *pushWorld) get(path string, v any) {
	w.Helper()
	if err := json.Unmarshal([]byte(w.must(http.MethodGet, path, "")), v); err != nil {
		w.Fatal(err)
	}
}

func subscriptionOf(name string) string {
	host, device, _ := strings.Cut(name, "/")
	return fmt.Sprintf(`{"endpoint":"https://%s/%s/%s","expirationTime":null,"keys":%s}`, host, pushSecret, device, pushKeys)
}

func (w *pushWorld) register(topic, name string) (d protocol.Device) {
	w.Helper()
	if err := json.Unmarshal([]byte(w.must(http.MethodPost, "/v1/topics/"+topic+"/devices", subscriptionOf(name))), &d); err != nil {
		w.Fatal(err)
	}
	return d
}

func (w *pushWorld) devices(topic string) []protocol.Device {
	w.Helper()
	var list protocol.DeviceList
	w.get("/v1/topics/"+topic+"/devices", &list)
	return list.Devices
}

// notify publishes a text with the options of a query string, and gives first attempts time to finish.
func (w *pushWorld) notify(topic, text, query string) {
	w.Helper()
	w.must(http.MethodPost, "/v1/topics/"+topic+"/events?content_type=text/plain&"+query, text)
	time.Sleep(500 * time.Millisecond)
}

// finish waits until both consumers have nothing left to do.
func (w *pushWorld) finish(limit time.Duration) {
	w.Helper()
	w.within(limit, "all messages finished", func() bool {
		var first, retries protocol.Consumer
		time.Sleep(500 * time.Millisecond)
		w.get("/v1/consumers/webpush", &first)
		w.get("/v1/consumers/webpush-retry", &retries)
		return first.Lag.Events+retries.Lag.Events == 0
	})
}

// wantDead checks that a consumer has one dead letter per part, whose error contains it.
func (w *pushWorld) wantDead(consumer string, parts ...string) {
	w.Helper()
	var page struct{ Events []wire.Envelope }
	w.get("/v1/consumers/"+consumer+"/dead-letters", &page)
	if text := fmt.Sprint(page); len(page.Events) != len(parts) || strings.Contains(text, pushSecret) {
		w.Fatalf("%s: got the dead letters %s, want %q without an endpoint", consumer, text, parts)
	}
	for i, part := range parts {
		wantText(w.T, "dead letter", page.Events[i].Headers["pushd-dead-error"], part)
	}
}

func (w *pushWorld) wantRefusal(method, path, body string, parts ...string) {
	w.Helper()
	_, err := w.try(method, path, body)
	if wantText(w.T, method+" "+path, fmt.Sprint(err), parts...); strings.Contains(fmt.Sprint(err), pushSecret) {
		w.Errorf("got %v, which contains the endpoint", err)
	}
}
