package httpconn

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/pushd/pushd/edge/internal/edgetest"
	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/edge/limits"
)

// paths serves /shortcut and /responder on the loop, and everything else by its handler.
// Each response names the path that the request took.
type paths struct {
	Router
	parsed int // requests that were offered for a shortcut
}

func (p *paths) Shortcut(r *http.Request) Shortcut {
	if p.parsed++; r.URL.Path == "/shortcut" {
		return shortcut{}
	}
	return nil
}

func (p *paths) Responder(r *http.Request) Responder {
	if r.URL.Path == "/responder" {
		return p
	}
	return nil
}

func (*paths) Refuse(*Request, error) {}

func (*paths) Serve(r *Request) {
	r.Conn.Raw().Admit(1)
	r.Await(func(context.Context) error { return nil }, func(error) { r.Conn.RespondBytes([]byte("<responder>"), false) })
}

func (*paths) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	_, _ = io.WriteString(w, "<handler>")
}

type shortcut struct{}

func (shortcut) Serve(c *Conn, body []byte) bool {
	c.RespondBytes(fmt.Appendf(nil, "<%s>", body), false)
	return true
}

// send pipelines requests, each as "METHOD PATH BODY", and returns the marks in the responses.
func send(t *testing.T, requests ...string) (marks string, p *paths, l *edgetest.Loop) {
	l, p = edgetest.NewLoop(t.Error), &paths{}
	s, c := &Server{Router: p, Handler: p, Running: t.Context(), Limiter: &limits.Conns{}}, l.Dial()
	s.Accept(c.Conn)
	for _, r := range requests {
		f := strings.Split(r, " ")
		c.Input += fmt.Sprintf("%s %s HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", f[0], f[1], len(f[2]), f[2])
	}
	l.Settle()
	return strings.Join(regexp.MustCompile(`<\w+>`).FindAllString(c.Got, -1), ""), p, l
}

func TestResponsesKeepTheOrderOfTheirRequestsOnEveryPath(t *testing.T) {
	got, _, l := send(t, "PUT /other unread", "GET /responder ignored", "POST /shortcut a", "GET /other ")
	if want := "<handler><responder><a><handler>"; got != want || l.Budget.Used(loop.Uploads) != 0 {
		t.Errorf("got %s with %d bytes charged, want %s and 0", got, l.Budget.Used(loop.Uploads), want)
	}
}

func TestARepeatedHeadIsNotParsedAgain(t *testing.T) {
	if got, p, _ := send(t, "POST /shortcut a", "POST /shortcut b", "POST /shortcut c", "POST /shortcut d"); got != "<a><b><c><d>" || p.parsed != 2 {
		t.Errorf("got %s after parsing %d heads, want each body and 2", got, p.parsed)
	}
}

func TestAReadWithABodyStopsCountingAsAReader(t *testing.T) {
	if _, _, l := send(t, "GET /responder ignored"); !l.Dial().Conn.Admit(1) {
		t.Error("the finished request still counts against the limit")
	}
}

func TestAHeadHasAPlaceOnceItHasComeTwice(t *testing.T) {
	var k knownHeads
	request := []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\nmore")
	if p, _ := k.place(request); p != nil {
		t.Error("got a place at the first time")
	}
	if p, head := k.place(request); p == nil || string(head.prefix) != "GET / HTTP/1.1\r\nHost: x\r\n\r\n" {
		t.Errorf("got %v for %q, want a place for the head", p, head)
	}
	for _, b := range []string{"GET / HTTP/1.1\r\nHost: x\r\n", "GET /" + strings.Repeat("x", maxKnownHead) + " HTTP/1.1\r\n\r\n"} {
		k.place([]byte(b))
		if p, _ := k.place([]byte(b)); p != nil {
			t.Errorf("got a place for %.30q of %d bytes, want none", b, len(b))
		}
	}
}
