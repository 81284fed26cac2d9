package dispatch

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"
)

// network answers requests by host.
type network struct {
	mu    sync.Mutex // guards what follows
	hosts map[string]answerer
	count map[string]int
	got   []request
	now   int // requests under way
	most  int
}

// answerer decides on one request: its status, and headers.
type answerer func(r request) (status int, header http.Header, err error)

// request is what arrived.
type request struct {
	n                int // of this host, from 1
	host, method, id string
	topic, body      string
	header           http.Header
	at               time.Time
	ctx              context.Context
}

func (w *network) serve(host string, a answerer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.hosts[host] = a
}

// peak is the most requests at a time since it was asked last.
func (w *network) peak() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	most := w.most
	w.most = 0
	return most
}

func (w *network) RoundTrip(r *http.Request) (*http.Response, error) {
	q := request{host: r.URL.Host, method: r.Method, id: r.Header.Get("Webhook-Id"), topic: r.Header.Get("Pushd-Topic"), header: r.Header, at: time.Now(), ctx: r.Context()}
	if r.Body != nil {
		body, _ := io.ReadAll(r.Body)
		q.body = string(body)
	}
	w.mu.Lock()
	a := w.hosts[q.host]
	w.count[q.host]++
	q.n = w.count[q.host]
	w.got = append(w.got, q)
	w.now++
	w.most = max(w.most, w.now)
	w.mu.Unlock()
	defer func() {
		w.mu.Lock()
		w.now--
		w.mu.Unlock()
	}()
	status, header, err := http.StatusOK, http.Header(nil), error(nil)
	if a != nil {
		status, header, err = a(q)
	}
	if err != nil {
		return nil, err
	}
	if header == nil {
		header = http.Header{}
	}
	return &http.Response{StatusCode: status, Header: header, Body: io.NopCloser(strings.NewReader(header.Get("Test-Body")))}, nil
}

func (w *network) requests(host string) (list []request) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range w.got {
		if r.host == host {
			list = append(list, r)
		}
	}
	return list
}

func (w *network) bodies(host string) (list []string) {
	for _, r := range w.requests(host) {
		list = append(list, r.body)
	}
	return list
}

// always answers with a status.
func always(status int) answerer {
	return func(request) (int, http.Header, error) { return status, nil, nil }
}

// hang waits until the request is given up.
func hang(r request) (int, http.Header, error) {
	<-r.ctx.Done()
	return 0, nil, r.ctx.Err()
}

var errDown = errors.New("connection refused")

func down(request) (int, http.Header, error) { return 0, nil, errDown }
