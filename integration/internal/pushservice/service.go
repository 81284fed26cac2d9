package pushservice

import (
	"cmp"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"
)

// maxBodyBytes is the size that every push service must accept (RFC 8030, section 7.2).
const maxBodyBytes = 4096

// Options configure a [Service]. The zero value serves plain HTTP and decrypts every message.
type Options struct {
	PublicKey string // the sender's VAPID key in base64url; a valid token of another key gets 403; "" accepts any key
	Subject   string // the subject that tokens must have; "" accepts any mailto: or https: address
	HTTP2     bool   // serve HTTP/2 over TLS, with the certificate of [Service.Certificate]
	Sample    int    // decrypt the messages of one device in so many; 0 means all
}

// Response says how requests are treated. The zero value accepts them.
type Response struct {
	Status     int    // 0 means 201
	RetryAfter string // the Retry-After header; "" omits it
	Silent     bool   // hold the request until its sender gives up, or until another Response applies

	Delay time.Duration // before the response
}

// Counts are the figures of a service since its start.
type Counts struct {
	Requests int // valid requests, whatever their response
	Accepted int // requests that got a 2xx
	InFlight int // requests without a response yet
	Peak     int // the most requests that were in flight with one token; each sender signs its own
}

// Service is one push service.
type Service struct {
	t       testing.TB
	options Options
	server  *httptest.Server

	mu       sync.Mutex         // guards what follows, and the state of the devices
	devices  map[string]*Device // by the path of their endpoint
	tokens   map[string]*token  // by Authorization header
	response Response
	changed  chan struct{} // closed and replaced when a Response is set
	counts   Counts
}

// Start runs a service on a free port of 127.0.0.1 until the test ends.
func Start(t testing.TB, options Options) *Service {
	s := &Service{t: t, options: options, devices: map[string]*Device{}, tokens: map[string]*token{}, changed: make(chan struct{})}
	s.server = httptest.NewUnstartedServer(http.HandlerFunc(s.serve))
	if s.server.EnableHTTP2 = options.HTTP2; options.HTTP2 {
		s.server.StartTLS()
	} else {
		s.server.Start()
	}
	t.Cleanup(s.Close)
	return s
}

// Close stops the service, so that connections to it are refused.
func (s *Service) Close() {
	_ = s.server.Listener.Close()
	s.server.CloseClientConnections()
	s.server.Close()
}

// Host returns the host and port that identify the service.
func (s *Service) Host() string { return s.server.Listener.Addr().String() }

// Certificate returns the PEM certificate that a sender must trust for [Options.HTTP2]. All services have the same.
func (s *Service) Certificate() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.server.Certificate().Raw}))
}

// Respond sets the response for the devices that have none of their own.
func (s *Service) Respond(r Response) { s.set(&s.response, r) }

// Counts returns the current figures.
func (s *Service) Counts() Counts {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.counts
}

func (s *Service) set(response *Response, to Response) {
	s.mu.Lock()
	defer s.mu.Unlock()
	*response = to
	close(s.changed)
	s.changed = make(chan struct{})
}

func (s *Service) serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(io.LimitReader(r.Body, maxBodyBytes+1))
	if err != nil {
		return // the sender is gone
	}
	s.mu.Lock()
	d := s.devices[r.URL.RequestURI()]
	s.mu.Unlock()
	if d == nil {
		s.reject(w, http.StatusNotFound, fmt.Errorf("unknown endpoint %s", r.URL))
		return
	}
	sender, err := s.authenticate(r.Header.Get("Authorization"))
	if err != nil {
		s.reject(w, http.StatusUnauthorized, err)
		return
	}
	m, err := readMessage(r, body)
	if err == nil && d.sampled {
		m.Payload, err = decrypt(d.key, d.auth, body)
	}
	if err != nil {
		s.reject(w, http.StatusBadRequest, err)
		return
	}
	response := s.receive(r, d, sender, m)
	if response.Silent {
		panic(http.ErrAbortHandler)
	}
	if response.RetryAfter != "" {
		w.Header().Set("Retry-After", response.RetryAfter)
	}
	w.Header().Set("Location", d.Endpoint+"/message")
	w.WriteHeader(response.Status)
	if response.Status >= http.StatusMultipleChoices {
		fmt.Fprintf(w, `{"code":%d,"endpoint":%q}`, response.Status, d.Endpoint)
	}
}

func (s *Service) reject(w http.ResponseWriter, status int, err error) {
	s.t.Errorf("push service %s: invalid request: %v", s.Host(), err)
	http.Error(w, err.Error(), status)
}

// authenticate verifies a token's signature once, and its expiry each time.
func (s *Service) authenticate(header string) (sender *token, err error) {
	s.mu.Lock()
	sender = s.tokens[header]
	s.mu.Unlock()
	if sender == nil {
		if sender, err = parseToken(header, s.server.URL, s.options.Subject); err != nil {
			return nil, err
		}
		s.mu.Lock()
		sender = cmp.Or(s.tokens[header], sender)
		s.tokens[header] = sender
		s.mu.Unlock()
	}
	return sender, sender.checkExpiry(time.Now())
}

// receive records a message and waits for its response, which is silent if the sender has given up.
func (s *Service) receive(r *http.Request, d *Device, sender *token, m Message) Response {
	s.mu.Lock()
	defer s.mu.Unlock()
	index := len(d.requests)
	d.requests = append(d.requests, m)
	s.counts.Requests++
	s.counts.InFlight++
	sender.inFlight++
	s.counts.Peak = max(s.counts.Peak, sender.inFlight)
	response := cmp.Or(d.response, s.response)
	if s.options.PublicKey != "" && sender.key != s.options.PublicKey {
		response = Response{Status: http.StatusForbidden}
	}
	for response.Silent && r.Context().Err() == nil {
		changed := s.changed
		s.mu.Unlock()
		select {
		case <-changed:
		case <-r.Context().Done():
		}
		s.mu.Lock()
		response = cmp.Or(d.response, s.response)
	}
	if response.Delay > 0 {
		s.mu.Unlock()
		<-time.After(response.Delay)
		s.mu.Lock()
	}
	s.counts.InFlight--
	sender.inFlight--
	if !response.Silent {
		response.Status = cmp.Or(response.Status, http.StatusCreated)
		if d.requests[index].Status = response.Status; d.requests[index].accepted() {
			s.counts.Accepted++
		}
	}
	return response
}

// topicSyntax is that of RFC 8030, section 5.4.
var topicSyntax = regexp.MustCompile(`^[A-Za-z0-9_-]{0,32}$`)

// readMessage checks all of a request but its token and its ciphertext.
func readMessage(r *http.Request, body []byte) (Message, error) {
	ttl, err := strconv.ParseUint(r.Header.Get("TTL"), 10, 31)
	m := Message{TTL: time.Duration(ttl) * time.Second, Urgency: r.Header.Get("Urgency"), Topic: r.Header.Get("Topic"), Received: time.Now()}
	switch {
	case r.Method != http.MethodPost:
		return m, fmt.Errorf("method %s", r.Method)
	case err != nil:
		return m, fmt.Errorf("header TTL: %w", err)
	case !slices.Contains([]string{"", "very-low", "low", "normal", "high"}, m.Urgency):
		return m, fmt.Errorf("header Urgency: %q", m.Urgency)
	case !topicSyntax.MatchString(m.Topic):
		return m, fmt.Errorf("header Topic: %q", m.Topic)
	case r.Header.Get("Content-Encoding") != "aes128gcm":
		return m, fmt.Errorf("header Content-Encoding: %q", r.Header.Get("Content-Encoding"))
	case len(body) > maxBodyBytes:
		return m, errors.New("the body exceeds 4,096 bytes")
	}
	return m, nil
}
