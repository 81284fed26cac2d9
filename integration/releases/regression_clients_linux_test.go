//go:build release

package releases

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/wire"
)

// ordinaryClient does nothing wrong. It never retries, because that would hide a failure.
type ordinaryClient struct {
	name    string
	atOnce  int
	every   time.Duration
	attempt func(*route, context.Context) error
}

var ordinaryClients = []ordinaryClient{
	{"publish", 1, 300 * time.Millisecond, publishing("small", 100)},
	{"concurrent publishes", 64, 2 * time.Second, publishing("burst", 100)},
	{"short poll", 1, time.Second, getting(newestNews, `"offset"`)},
	{"long poll", 1, time.Second, getting("/v1/topics/news/events?after=latest&wait=15s", `"cursor"`)},
	{"waiting polls with cookies", 50, 2 * time.Second, getting("/v1/topics/quiet/events?wait=1s", `"cursor"`, "Cookie", "c="+strings.Repeat("x", 6000))},
	{"new SSE stream", 1, time.Second, subscribing((*route).openSSE)},
	{"new WebSocket", 1, time.Second, subscribing((*route).openSocket)},
	{"webhook", 1, time.Second, (*route).deliverWebhook},
	{"worker", 1, time.Second, (*route).finishJob},
	{"waiting pulls", 32, 2 * time.Second, (*route).pullNothing},
	{"JavaScript client's download", 1, time.Second, getting("/pushd.js", "Client")},
	{"readiness probe", 1, 500 * time.Millisecond, getting("/readyz", "")},
	{"liveness probe", 1, time.Second, getting("/livez", "")},
	{"metrics scrape", 1, 2 * time.Second, getting("/metrics", "pushd_")},
}

// streams also have a subscriber each that connects before the condition begins, and stays.
var streams = map[string]streamOpener{"SSE stream": (*route).openSSE, "WebSocket": (*route).openSocket}

// newestNews starts at the last event of a topic that gets a few per second.
const newestNews = "/v1/topics/news/events?after=-1&envelope=1"

// streamOpener subscribes to newestNews until ctx ends. next returns the offset of the next event, or errDrained.
type streamOpener func(r *route, ctx context.Context) (next func() (uint64, error), err error)

var errDrained = errors.New("the node asks its clients to reconnect")

// route is a way to a node, over HTTP/1.1. Its requests carry the server's token, if there is one.
type route struct {
	name     string
	server   *harness.Process
	http     *http.Transport
	endpoint *harness.Receiver // of the webhook on orders.*
}

func newRoute(name string, server *harness.Process, endpoint *harness.Receiver) *route {
	transport := &http.Transport{TLSClientConfig: server.Trust, MaxIdleConnsPerHost: 256}
	server.T.Cleanup(transport.CloseIdleConnections)
	return &route{name, server, transport, endpoint}
}

func (r *route) credential() http.Header {
	if r.server.Token == "" {
		return http.Header{}
	}
	return http.Header{"Authorization": {"Bearer " + r.server.Token}}
}

// open returns the body of a successful response. header has names and values.
func (r *route) open(ctx context.Context, method, path, body string, header ...string) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, method, r.server.URL(path), strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = r.credential()
	for pair := range slices.Chunk(header, 2) {
		request.Header.Set(pair[0], pair[1])
	}
	response, err := r.http.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode > http.StatusCreated {
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body)
		return nil, fmt.Errorf("%d %s", response.StatusCode, text)
	}
	return response.Body, nil
}

func (r *route) do(ctx context.Context, method, path, body string, header ...string) ([]byte, error) {
	response, err := r.open(ctx, method, path, body, header...)
	if err != nil {
		return nil, err
	}
	defer response.Close()
	return io.ReadAll(response)
}

func (r *route) publish(ctx context.Context, topic, data string) error {
	_, err := r.do(ctx, http.MethodPost, "/v1/topics/"+topic+"/events", data, "Content-Type", "text/plain")
	return err
}

func publishing(topic string, size int) func(*route, context.Context) error {
	data := strings.Repeat("x", size)
	return func(r *route, ctx context.Context) error { return r.publish(ctx, topic, data) }
}

// uploadWithBadToken wants the refusal before it sends the body, as on a slow link. It speaks HTTP/2 where it can.
func (r *route) uploadWithBadToken(ctx context.Context) error {
	body, _ := io.Pipe()
	context.AfterFunc(ctx, func() { _ = body.Close() })
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, r.server.URL("/v1/topics/feed/events"), body)
	if err != nil {
		return err
	}
	request.ContentLength = 900_000
	request.Header.Set("Authorization", "Bearer outdated")
	transport := &http.Transport{TLSClientConfig: r.server.Trust.Clone(), ForceAttemptHTTP2: true}
	defer transport.CloseIdleConnections()
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	_ = body.Close() // closing the response waits for the reader of this
	defer response.Body.Close()
	if response.StatusCode != http.StatusUnauthorized {
		return fmt.Errorf("got %s, want 401", response.Status)
	}
	return nil
}

func getting(path, want string, header ...string) func(*route, context.Context) error {
	return func(r *route, ctx context.Context) error {
		got, err := r.do(ctx, http.MethodGet, path, "", header...)
		if err == nil && !strings.Contains(string(got), want) {
			return fmt.Errorf("got %.100s, want %s in it", got, want)
		}
		return err
	}
}

// subscribing wants the last stored event, and a new one.
func subscribing(open streamOpener) func(*route, context.Context) error {
	return func(r *route, ctx context.Context) error {
		next, err := open(r, ctx)
		if err != nil {
			return err
		}
		_, err = next()
		if err == nil {
			_, err = next()
		}
		if err == errDrained {
			return nil
		}
		return err
	}
}

func (r *route) openSSE(ctx context.Context) (func() (uint64, error), error) {
	body, err := r.open(ctx, http.MethodGet, newestNews, "", "Accept", "text/event-stream")
	if err != nil {
		return nil, err
	}
	lines := bufio.NewScanner(body)
	return func() (uint64, error) {
		var data string
		for lines.Scan() {
			if lines.Text() == "event: pushd.drain" {
				return 0, errDrained
			}
			text, isData := strings.CutPrefix(lines.Text(), "data: ")
			if !isData {
				continue
			}
			data = text
			var event struct{ Offset uint64 }
			err := json.Unmarshal([]byte(data), &event)
			if err != nil || event.Offset > 0 {
				return event.Offset, err
			}
		}
		return 0, errors.Join(fmt.Errorf("the stream ended after %s", data), lines.Err())
	}, nil
}

func (r *route) openSocket(ctx context.Context) (func() (uint64, error), error) {
	dialer := ws.Dialer{Protocols: []string{wire.SubprotocolJSON}, TLSConfig: r.server.Trust, Header: ws.HandshakeHeaderHTTP(r.credential())}
	conn, buffered, _, err := dialer.Dial(ctx, "ws"+strings.TrimPrefix(r.server.URL(newestNews), "http"))
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	if buffered == nil {
		buffered = bufio.NewReader(conn)
	}
	socket := struct {
		io.Reader
		io.Writer
	}{buffered, conn}
	return func() (uint64, error) {
		for {
			text, err := wsutil.ReadServerText(socket)
			if err != nil {
				return 0, err
			}
			var message struct {
				Event        struct{ Offset uint64 }
				Drain, Error json.RawMessage
			}
			err = json.Unmarshal(text, &message)
			switch {
			case message.Drain != nil:
				return 0, errDrained
			case message.Error != nil:
				return 0, fmt.Errorf("got %s", text)
			case err != nil, message.Event.Offset > 0:
				return message.Event.Offset, err
			}
		}
	}, nil
}

func (r *route) deliverWebhook(ctx context.Context) error {
	order := rand.Text()
	err := r.publish(ctx, "orders.new", order)
	if err != nil {
		return err
	}
	for !slices.ContainsFunc(r.endpoint.Deliveries(), func(d harness.Delivery) bool { return d.Body == order }) {
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return errors.New("the endpoint did not receive the event")
		}
	}
	return nil
}

// finishJob publishes a job, and then pulls and acknowledges one.
func (r *route) finishJob(ctx context.Context) error {
	err := r.publish(ctx, "jobs", "job")
	if err != nil {
		return err
	}
	text, err := r.do(ctx, http.MethodPost, "/v1/consumers/jobs/pull", `{"limit":1,"wait":"15s"}`)
	if err != nil {
		return err
	}
	var pulled struct{ Events []struct{ Receipt string } }
	err = json.Unmarshal(text, &pulled)
	if err != nil || len(pulled.Events) != 1 {
		return fmt.Errorf("got %s, want a job", text)
	}
	_, err = r.do(ctx, http.MethodPost, "/v1/consumers/jobs/ack", fmt.Sprintf(`{"receipts":[%q]}`, pulled.Events[0].Receipt))
	return err
}

func (r *route) pullNothing(ctx context.Context) error {
	_, err := r.do(ctx, http.MethodPost, "/v1/consumers/idle/pull", `{"wait":"1s"}`)
	return err
}
