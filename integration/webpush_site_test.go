package integration

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/pushservice"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

const (
	pushSubject   = "mailto:ops@example.com"
	pushConsumer  = "/v1/consumers/webpush"
	retryConsumer = "/v1/consumers/webpush-retry"
)

// pushKeys are the key files of a site, and a token with every permission.
type pushKeys struct{ vapid, auth, ca, admin string }

func newPushKeys(t testing.TB) pushKeys {
	t.Helper()
	dir := t.TempDir()
	k := pushKeys{vapid: filepath.Join(dir, "vapid.key"), auth: filepath.Join(dir, "auth.key"), ca: filepath.Join(dir, "ca.pem")}
	mustRun(t, "keygen", "--webpush", k.vapid)
	mustRun(t, "keygen", k.auth)
	if err := os.WriteFile(k.ca, []byte(pushservice.Start(t, pushservice.Options{HTTP2: true}).Certificate()), 0o600); err != nil {
		t.Fatal(err)
	}
	k.admin = mustRun(t, "token", "--key-file", k.auth, "--sub", "root", "--cap", "**=*", "--cap", "$**=*")
	return k
}

// commonFlags are those that releases without Web Push know too.
func (k pushKeys) commonFlags() []string {
	return []string{"--auth-hs256-key-file", k.auth, "--webhook-allow-host", "127.0.0.1", "--webhook-allow-http", "--webhook-ca-file", k.ca}
}

func (k pushKeys) pushFlags() []string {
	return []string{"--webpush-key-file", k.vapid, "--webpush-subject", pushSubject, "--webpush-allow-host", "127.0.0.1"}
}

// pushSite is three full nodes and an edge node, which send the events of user.* to mock push services.
type pushSite struct {
	t        testing.TB
	keys     pushKeys
	nodes    []*process  // the edge node is the last
	logs     *transcript // of all nodes; nil unless the site is watched
	logStart int         // where the running subtest's logs begin
}

// newPushSite prepares the nodes, and starts none.
func newPushSite(t testing.TB, keys pushKeys, args ...string) *pushSite {
	t.Helper()
	args = slices.Concat(args, keys.commonFlags(), keys.pushFlags())
	nodes := newNodes(t, 3, args...)
	nodes = append(nodes, newNode(t, "edge", append([]string{"join", nodes[0].gossip, "--role", "edge"}, args...)...))
	for _, p := range nodes {
		p.token = keys.admin
	}
	return &pushSite{t: t, keys: keys, nodes: nodes}
}

func (s *pushSite) serve() {
	s.t.Helper()
	for _, p := range s.nodes {
		p.serve()
	}
	for _, p := range s.nodes {
		p.waitReplicas(3)
		p.wait("support for consumers", func() error { return p.check("/v1/consumers") })
	}
}

func (s *pushSite) createConsumer() {
	s.t.Helper()
	s.nodes[0].wait("the consumer", func() error {
		if out, errs, code := pushd(s.t, strings.NewReader(s.keys.admin), s.commandLine("consumers", "add", "webpush", "user.*")...); code != 0 {
			return fmt.Errorf("got exit code %d: %s%s", code, out, errs)
		}
		return nil
	})
	for _, p := range s.nodes {
		p.wait("the consumer of retries", func() error { return p.check(retryConsumer) })
	}
}

func (s *pushSite) commandLine(args ...string) []string {
	return append(args, "--server", s.nodes[1].url(""), "--token-file", "-")
}

// service starts a push service that accepts only the site's key.
func (s *pushSite) service(options pushservice.Options) *pushservice.Service {
	s.t.Helper()
	var answer struct {
		PublicKey string `json:"public_key"`
	}
	if s.decode(s.want(s.nodes[0], http.StatusOK, "GET /v1/webpush"), &answer); answer.PublicKey == "" {
		s.t.Fatal("got no public key")
	}
	options.PublicKey, options.Subject = answer.PublicKey, pushSubject
	return pushservice.Start(s.t, options)
}

// request sends one such as "POST /path {…}", and repeats it while the node responds with 503. No response may contain
// an endpoint. It can be called from any goroutine.
func (s *pushSite) request(p *process, request string, header ...string) (status int, response string) {
	s.t.Helper()
	parts := append(strings.SplitN(request, " ", 3), "")
	for deadline := time.Now().Add(readyWithin); ; <-time.After(50 * time.Millisecond) {
		status, body, err := p.do(s.t.Context(), parts[0], parts[1], parts[2], header...)
		if err != nil {
			return 0, err.Error()
		}
		wantNoEndpoint(s.t, "the response to "+parts[0]+" "+parts[1], string(body))
		if status != http.StatusServiceUnavailable || time.Now().After(deadline) {
			return status, string(body)
		}
	}
}

func (s *pushSite) want(p *process, status int, request string, header ...string) string {
	s.t.Helper()
	got, response := s.request(p, request, header...)
	if got != status {
		s.t.Fatalf("%s at %s: got %d %s, want %d", request, p.name, got, response, status)
	}
	return response
}

func (s *pushSite) decode(response string, into any) {
	s.t.Helper()
	if err := json.Unmarshal([]byte(response), into); err != nil {
		s.t.Fatalf("got %s: %v", response, err)
	}
}

func wantNoEndpoint(t testing.TB, where, text string) {
	t.Helper()
	if at := strings.Index(text, pushservice.SecretPrefix); at >= 0 {
		t.Errorf("%s contains an endpoint: %q", where, text[max(at-300, 0):min(at+100, len(text))])
	}
}

// pushUser is a topic and one of its devices.
type pushUser struct {
	*pushservice.Device
	topic string
	id    string // of the device, once it is registered
}

func (u *pushUser) registration() string {
	return "POST /v1/topics/" + u.topic + "/devices " + u.JSON()
}

// register adds a device at a node. It can be called from any goroutine.
func (s *pushSite) register(p *process, u *pushUser, header ...string) {
	s.t.Helper()
	var device struct{ ID string }
	status, response := s.request(p, u.registration(), header...) // 200 if an attempt that got 503 was stored
	if err := json.Unmarshal([]byte(response), &device); status != http.StatusCreated && status != http.StatusOK || err != nil || device.ID == "" {
		s.t.Errorf("register for %s at %s: got %d %s, want a device", u.topic, p.name, status, response)
	}
	u.id = device.ID
}

// users registers a new device for each of n topics, concurrently and at all nodes.
func (s *pushSite) users(service *pushservice.Service, n int, topic func(int) string) []*pushUser {
	s.t.Helper()
	const concurrency = 128
	users := make([]*pushUser, n)
	var registering sync.WaitGroup
	for first := range concurrency {
		registering.Go(func() {
			for i := first; i < n && !s.t.Failed(); i += concurrency {
				users[i] = &pushUser{Device: service.Subscribe(), topic: topic(i)}
				s.register(s.nodes[i%len(s.nodes)], users[i])
			}
		})
	}
	if registering.Wait(); s.t.Failed() {
		s.t.FailNow()
	}
	return users
}

// ownTopics gives each user the topic of a prefix and a number.
func ownTopics(prefix string) func(int) string {
	return func(i int) string { return prefix + strconv.Itoa(i) }
}

// notify stores an event for each user, in batches. Its payload is the user's topic, a slash and a label.
func (s *pushSite) notify(p *process, users []*pushUser, labels ...string) {
	s.t.Helper()
	var lines [][]byte
	for _, label := range labels {
		for _, u := range users {
			lines = append(lines, fmt.Appendf(nil, `{"topic":%q,"id":%q,"content_type":"text/plain","data":%q}`, u.topic, label, u.payload(label)))
		}
	}
	for batch := range slices.Chunk(lines, 1000) {
		p.wait("a stored batch", func() error {
			status, response, err := p.do(s.t.Context(), http.MethodPost, "/v1/events", string(bytes.Join(batch, []byte("\n"))), "Content-Type", "application/x-ndjson")
			if err == nil && status != http.StatusOK {
				err = fmt.Errorf("got %d %.300s", status, response)
			}
			return err
		})
	}
}

func (u *pushUser) payload(label string) string { return u.topic + "/" + label }

// wantReceived compares the set of a user's messages with those of the labels, and returns the number of repeats.
func (s *pushSite) wantReceived(u *pushUser, labels ...string) (repeats int) {
	s.t.Helper()
	var want []string
	for _, label := range labels {
		want = append(want, u.payload(label))
	}
	all := u.Payloads()
	got := slices.Compact(slices.Sorted(slices.Values(all)))
	if slices.Sort(want); !slices.Equal(got, want) {
		s.t.Errorf("device %s: got %q, want %q", u.id, got, want)
	}
	return len(all) - len(got)
}

func (s *pushSite) consumer(path string) (c protocol.Consumer) {
	s.t.Helper()
	s.decode(s.want(s.nodes[0], http.StatusOK, "GET "+path), &c)
	return c
}

// waitFinished waits until a consumer has no unfinished event. each runs before every look.
func (s *pushSite) waitFinished(path string, each ...func()) {
	s.t.Helper()
	s.nodes[0].waitUpTo(slowWithin, "the last event of "+path, func() error {
		for _, f := range each {
			f()
		}
		if c := s.consumer(path); c.Lag.Events > 0 {
			return fmt.Errorf("got %+v", c)
		}
		return nil
	})
}

// finish waits until nothing remains to be sent. It ends the backoffs of retries.
func (s *pushSite) finish() {
	s.t.Helper()
	s.waitFinished(pushConsumer)
	s.waitFinished(retryConsumer, func() { s.want(s.nodes[0], http.StatusOK, "POST "+retryConsumer+"/retry {}") })
}

func (s *pushSite) deadLetters(path string) []wire.Envelope {
	s.t.Helper()
	var page struct{ Events []wire.Envelope }
	s.decode(s.want(s.nodes[0], http.StatusOK, "GET "+path+"/dead-letters?limit=1000"), &page)
	for _, e := range page.Events {
		wantNoEndpoint(s.t, "a dead letter", string(e.DataBase64))
	}
	return page.Events
}

// waitCounts waits until a service's figures are as described.
func (s *pushSite) waitCounts(service *pushservice.Service, what string, reached func(pushservice.Counts) bool) {
	s.t.Helper()
	s.nodes[0].waitUpTo(slowWithin, what, func() error {
		if c := service.Counts(); !reached(c) {
			return fmt.Errorf("got %+v", c)
		}
		return nil
	})
}
