package witness

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/integration/oracle"
)

const (
	serviceTimeout = 15 * time.Second // of a request; the server's own deadline is 10 s
	serviceTopics  = 16               // enough for every partition to have some
	webhookReader  = "the webhook"
)

// Service is clients that never retry, at nodes that have to serve them. Any failed request is a violation.
type Service struct {
	w       *Witness
	nodes   []int
	prefix  string // of its topics
	oracle  oracle.Service
	readers []string
	serial  atomic.Int64
	webhook string   // its path
	created []string // the paths of its consumers
	server  http.Server
}

// StartService starts publishers without ids and readiness probes at all the given nodes, and a webhook. The first and
// the last node also get subscribers of each transport, a worker and other requests.
// Each service in a cluster needs its own Options.Seed.
func StartService(o Options, nodes []int) *Service {
	s := &Service{w: newWitness(o), nodes: nodes, prefix: fmt.Sprint("service.", o.Seed, ".")}
	s.startWebhook()
	for _, node := range []int{nodes[0], nodes[len(nodes)-1]} {
		s.startRequests(node)
		for name, read := range map[string]func(int, func(string)) error{
			"short polling": s.shortPoll, "long polling": s.longPoll, "SSE": s.readSSE, "WebSocket": s.readSocket,
		} {
			reader := name + " at " + s.url(node)
			s.readers = append(s.readers, reader)
			s.run(reader, func() error {
				return read(node, func(payload string) { s.w.report(s.oracle.Received(reader, payload)) })
			})
		}
	}
	for _, node := range nodes {
		s.run("a publisher at "+s.url(node), func() error { return s.publish(node) })
		s.run("the readiness probe", func() (err error) {
			for err == nil && s.w.sleep(o.Pause) {
				_, err = s.request(node, http.MethodGet, "/readyz", "")
			}
			return err
		})
	}
	return s
}

// run runs a client until its first error.
func (s *Service) run(name string, client func() error) {
	s.w.clients.Go(func() {
		if err := client(); err != nil && s.w.running.Err() == nil {
			s.w.report(fmt.Errorf("no service for %s: %w", name, err))
		}
	})
}

func (s *Service) startWebhook() {
	s.readers = append(s.readers, webhookReader)
	s.server.Handler = http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var event struct{ Data json.RawMessage }
		if json.NewDecoder(r.Body).Decode(&event) == nil {
			_ = s.oracle.Received(webhookReader, string(event.Data)) // it delivers at least once
		}
	})
	endpoint := s.w.options.Endpoint
	go func() { _ = s.server.Serve(endpoint) }()
	body, err := s.request(s.nodes[0], http.MethodPost, "/v1/webhooks", fmt.Sprintf(`{"url":"http://%s/","topics":["%s*"],"format":"envelope"}`, endpoint.Addr(), s.prefix))
	var created struct{ ID string }
	s.w.report(cmp.Or(err, json.Unmarshal(body, &created)))
	s.webhook = "/v1/webhooks/" + created.ID
}

// Stop stops the clients, and returns how many events they have published.
func (s *Service) Stop() int {
	s.w.Stop()
	s.w = newWitness(s.w.options)
	defer s.w.Stop()
	for _, path := range append(s.created, s.webhook) {
		_, err := s.request(s.nodes[0], http.MethodDelete, path, "")
		s.w.report(err)
	}
	_ = s.server.Close()
	return s.oracle.Count()
}

// ExpectPrompt limits the duration of the publishes that begin after a delay. A limit of 0 ends that.
func (s *Service) ExpectPrompt(after, limit time.Duration) {
	s.oracle.ExpectPrompt(time.Now().Add(after), limit)
}

// WantProgress waits for new events, and for every reader to have them. A member's join and leave at the first node must
// reach the last.
func (s *Service) WantProgress() {
	count := s.oracle.Count() + serviceTopics
	s.w.eventually(func() (err error) {
		if s.oracle.Count() < count {
			return fmt.Errorf("the publishers make no progress after %d events", s.oracle.Count())
		}
		for _, reader := range s.readers {
			err = errors.Join(err, s.oracle.Lacks(reader, count))
		}
		return err
	})
	room := fmt.Sprint("/v1/topics/", s.prefix, "room.", s.serial.Add(1))
	member, err := s.open(s.w.running, s.nodes[0], http.MethodGet, room+"/events?presence=1&member=ann", "text/event-stream", "")
	if !s.w.report(err) {
		return
	}
	s.wantMembers(room, 1)
	_ = member.Close()
	s.wantMembers(room, 0)
}

func (s *Service) wantMembers(room string, want int) {
	s.w.eventually(func() error {
		body, err := s.request(s.nodes[len(s.nodes)-1], http.MethodGet, room+"/presence", "")
		var list struct{ Members []json.RawMessage }
		if s.w.report(cmp.Or(err, json.Unmarshal(body, &list))) && len(list.Members) != want {
			return fmt.Errorf("presence makes no progress: got %s, want %d members", body, want)
		}
		return nil
	})
}

// eventually reports a check's error if it persists for Options.Patience.
func (w *Witness) eventually(check func() error) {
	err := check()
	for began := time.Now(); err != nil && time.Since(began) < w.options.Patience && w.sleep(w.options.Pause); {
		err = check()
	}
	w.report(err)
}

func (s *Service) url(node int) string {
	url, _ := s.w.options.Node(node)
	return url
}

// open sends a request once, and returns the body of a successful response.
func (s *Service) open(ctx context.Context, node int, method, path, accept, body string) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, method, s.url(node)+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header = http.Header{"Authorization": {"Bearer " + AdminKey}, "Accept": {accept}, "Content-Type": {"application/json"}}
	resp, err := s.w.http.Do(req)
	if err != nil {
		return nil, err
	}
	if slices.Contains([]int{http.StatusOK, http.StatusCreated, http.StatusNoContent}, resp.StatusCode) {
		return resp.Body, nil
	}
	defer func() { _ = resp.Body.Close() }()
	text, _ := io.ReadAll(resp.Body)
	return nil, fmt.Errorf("%s %s: %d %s", method, req.URL, resp.StatusCode, text)
}

func (s *Service) request(node int, method, path, body string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(s.w.running, serviceTimeout)
	defer cancel()
	response, err := s.open(ctx, node, method, path, "application/json", body)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Close() }()
	return io.ReadAll(response)
}
