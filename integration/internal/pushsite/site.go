package pushsite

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

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/pushservice"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

const (
	pushSubject   = "mailto:ops@example.com"
	PushConsumer  = "/v1/consumers/webpush"
	RetryConsumer = "/v1/consumers/webpush-retry"
)

// Keys are the key files of a site, and a token with every permission.
type Keys struct{ vapid, Auth, ca, admin string }

func NewKeys(t testing.TB) Keys {
	t.Helper()
	dir := t.TempDir()
	k := Keys{vapid: filepath.Join(dir, "vapid.key"), Auth: filepath.Join(dir, "auth.key"), ca: filepath.Join(dir, "ca.pem")}
	harness.MustRun(t, "keygen", "--webpush", k.vapid)
	harness.MustRun(t, "keygen", k.Auth)
	if err := os.WriteFile(k.ca, []byte(pushservice.Start(t, pushservice.Options{HTTP2: true}).Certificate()), 0o600); err != nil {
		t.Fatal(err)
	}
	k.admin = harness.MustRun(t, "token", "--key-file", k.Auth, "--sub", "root", "--cap", "**=*", "--cap", "$**=*")
	return k
}

// commonFlags are those that releases without Web Push know too.
func (k Keys) commonFlags() []string {
	return []string{"--auth-hs256-key-file", k.Auth, "--webhook-allow-host", "127.0.0.1", "--webhook-allow-http", "--webhook-ca-file", k.ca}
}

func (k Keys) PushFlags() []string {
	return []string{"--webpush-key-file", k.vapid, "--webpush-subject", pushSubject, "--webpush-allow-host", "127.0.0.1"}
}

// Site is three full nodes and an edge node, which send the events of user.* to mock push services.
type Site struct {
	T        testing.TB
	Keys     Keys
	Nodes    []*harness.Process  // the edge node is the last
	Logs     *harness.Transcript // of all nodes; nil unless the site is watched
	logStart int                 // where the running subtest's logs begin
}

// New prepares the nodes, and starts none.
func New(t testing.TB, keys Keys, args ...string) *Site {
	t.Helper()
	args = slices.Concat(args, keys.commonFlags(), keys.PushFlags())
	nodes := harness.NewNodes(t, 3, args...)
	nodes = append(nodes, harness.NewNode(t, "edge", append([]string{"join", nodes[0].Gossip, "--role", "edge"}, args...)...))
	for _, p := range nodes {
		p.Token = keys.admin
	}
	return &Site{T: t, Keys: keys, Nodes: nodes}
}

func (s *Site) Serve() {
	s.T.Helper()
	for _, p := range s.Nodes {
		p.Serve()
	}
	for _, p := range s.Nodes {
		p.WaitReplicas(3)
		p.Wait("support for consumers", func() error { return p.Check("/v1/consumers") })
	}
}

func (s *Site) CreateConsumer() {
	s.T.Helper()
	s.Nodes[0].Wait("the consumer", func() error {
		if out, errs, code := harness.Pushd(s.T, strings.NewReader(s.Keys.admin), s.commandLine("consumers", "add", "webpush", "user.*")...); code != 0 {
			return fmt.Errorf("got exit code %d: %s%s", code, out, errs)
		}
		return nil
	})
	for _, p := range s.Nodes {
		p.Wait("the consumer of retries", func() error { return p.Check(RetryConsumer) })
	}
}

func (s *Site) commandLine(args ...string) []string {
	return append(args, "--server", s.Nodes[1].URL(""), "--token-file", "-")
}

// Service starts a push service that accepts only the site's key.
func (s *Site) Service(options pushservice.Options) *pushservice.Service {
	s.T.Helper()
	var answer struct {
		PublicKey string `json:"public_key"`
	}
	if s.Decode(s.Want(s.Nodes[0], http.StatusOK, "GET /v1/webpush"), &answer); answer.PublicKey == "" {
		s.T.Fatal("got no public key")
	}
	options.PublicKey, options.Subject = answer.PublicKey, pushSubject
	return pushservice.Start(s.T, options)
}

// Request sends one such as "POST /path {…}", and repeats it while the node responds with 503. No response may contain
// an endpoint. It can be called from any goroutine.
func (s *Site) Request(p *harness.Process, request string, header ...string) (status int, response string) {
	s.T.Helper()
	parts := append(strings.SplitN(request, " ", 3), "")
	for deadline := time.Now().Add(harness.ReadyWithin); ; <-time.After(50 * time.Millisecond) {
		status, body, err := p.Do(s.T.Context(), parts[0], parts[1], parts[2], header...)
		if err != nil {
			return 0, err.Error()
		}
		WantNoEndpoint(s.T, "the response to "+parts[0]+" "+parts[1], string(body))
		if status != http.StatusServiceUnavailable || time.Now().After(deadline) {
			return status, string(body)
		}
	}
}

func (s *Site) Want(p *harness.Process, status int, request string, header ...string) string {
	s.T.Helper()
	got, response := s.Request(p, request, header...)
	if got != status {
		s.T.Fatalf("%s at %s: got %d %s, want %d", request, p.Name, got, response, status)
	}
	return response
}

func (s *Site) Decode(response string, into any) {
	s.T.Helper()
	if err := json.Unmarshal([]byte(response), into); err != nil {
		s.T.Fatalf("got %s: %v", response, err)
	}
}

func WantNoEndpoint(t testing.TB, where, text string) {
	t.Helper()
	if at := strings.Index(text, pushservice.SecretPrefix); at >= 0 {
		t.Errorf("%s contains an endpoint: %q", where, text[max(at-300, 0):min(at+100, len(text))])
	}
}

// User is a topic and one of its devices.
type User struct {
	*pushservice.Device
	Topic string
	ID    string // of the device, once it is registered
}

func (u *User) Registration() string {
	return "POST /v1/topics/" + u.Topic + "/devices " + u.JSON()
}

// Register adds a device at a node. It can be called from any goroutine.
func (s *Site) Register(p *harness.Process, u *User, header ...string) {
	s.T.Helper()
	var device struct{ ID string }
	status, response := s.Request(p, u.Registration(), header...) // 200 if an attempt that got 503 was stored
	if err := json.Unmarshal([]byte(response), &device); status != http.StatusCreated && status != http.StatusOK || err != nil || device.ID == "" {
		s.T.Errorf("register for %s at %s: got %d %s, want a device", u.Topic, p.Name, status, response)
	}
	u.ID = device.ID
}

// Users registers a new device for each of n topics, concurrently and at all nodes.
func (s *Site) Users(service *pushservice.Service, n int, topic func(int) string) []*User {
	s.T.Helper()
	const concurrency = 128
	users := make([]*User, n)
	var registering sync.WaitGroup
	for first := range concurrency {
		registering.Go(func() {
			for i := first; i < n && !s.T.Failed(); i += concurrency {
				users[i] = &User{Device: service.Subscribe(), Topic: topic(i)}
				s.Register(s.Nodes[i%len(s.Nodes)], users[i])
			}
		})
	}
	if registering.Wait(); s.T.Failed() {
		s.T.FailNow()
	}
	return users
}

// OwnTopics gives each user the topic of a prefix and a number.
func OwnTopics(prefix string) func(int) string {
	return func(i int) string { return prefix + strconv.Itoa(i) }
}

// Notify stores an event for each user, in batches. Its payload is the user's topic, a slash and a label.
func (s *Site) Notify(p *harness.Process, users []*User, labels ...string) {
	s.T.Helper()
	var lines [][]byte
	for _, label := range labels {
		for _, u := range users {
			lines = append(lines, fmt.Appendf(nil, `{"topic":%q,"id":%q,"content_type":"text/plain","data":%q}`, u.Topic, label, u.Payload(label)))
		}
	}
	for batch := range slices.Chunk(lines, 1000) {
		p.Wait("a stored batch", func() error {
			status, response, err := p.Do(s.T.Context(), http.MethodPost, "/v1/events", string(bytes.Join(batch, []byte("\n"))), "Content-Type", "application/x-ndjson")
			if err == nil && status != http.StatusOK {
				err = fmt.Errorf("got %d %.300s", status, response)
			}
			return err
		})
	}
}

func (u *User) Payload(label string) string { return u.Topic + "/" + label }

// WantReceived compares the set of a user's messages with those of the labels, and returns the number of repeats.
func (s *Site) WantReceived(u *User, labels ...string) (repeats int) {
	s.T.Helper()
	var want []string
	for _, label := range labels {
		want = append(want, u.Payload(label))
	}
	all := u.Payloads()
	got := slices.Compact(slices.Sorted(slices.Values(all)))
	if slices.Sort(want); !slices.Equal(got, want) {
		s.T.Errorf("device %s: got %q, want %q", u.ID, got, want)
	}
	return len(all) - len(got)
}

func (s *Site) Consumer(path string) (c protocol.Consumer) {
	s.T.Helper()
	s.Decode(s.Want(s.Nodes[0], http.StatusOK, "GET "+path), &c)
	return c
}

// WaitFinished waits until a consumer has no unfinished event. each runs before every look.
func (s *Site) WaitFinished(path string, each ...func()) {
	s.T.Helper()
	s.Nodes[0].WaitUpTo(harness.SlowWithin, "the last event of "+path, func() error {
		for _, f := range each {
			f()
		}
		if c := s.Consumer(path); c.Lag.Events > 0 {
			return fmt.Errorf("got %+v", c)
		}
		return nil
	})
}

// Finish waits until nothing remains to be sent. It ends the backoffs of retries.
func (s *Site) Finish() {
	s.T.Helper()
	s.WaitFinished(PushConsumer)
	s.WaitFinished(RetryConsumer, func() { s.Want(s.Nodes[0], http.StatusOK, "POST "+RetryConsumer+"/retry {}") })
}

func (s *Site) DeadLetters(path string) []wire.Envelope {
	s.T.Helper()
	var page struct{ Events []wire.Envelope }
	s.Decode(s.Want(s.Nodes[0], http.StatusOK, "GET "+path+"/dead-letters?limit=1000"), &page)
	for _, e := range page.Events {
		WantNoEndpoint(s.T, "a dead letter", string(e.DataBase64))
	}
	return page.Events
}

// WaitCounts waits until a service's figures are as described.
func (s *Site) WaitCounts(service *pushservice.Service, what string, reached func(pushservice.Counts) bool) {
	s.T.Helper()
	s.Nodes[0].WaitUpTo(harness.SlowWithin, what, func() error {
		if c := service.Counts(); !reached(c) {
			return fmt.Errorf("got %+v", c)
		}
		return nil
	})
}
