package harness

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// HTTPClient asks nodes on this machine, whose certificates are as new as their
// authorities.
var HTTPClient = &http.Client{Timeout: ReadyWithin, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}

// Do sends one request with the node's token and a header of names and values.
func (p *Process) Do(ctx context.Context, method, path, body string, header ...string) (status int, answer []byte, err error) {
	r, err := http.NewRequestWithContext(ctx, method, p.URL(path), strings.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	if p.Token != "" {
		r.Header.Set("Authorization", "Bearer "+p.Token)
	}
	for i := 0; i+1 < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	resp, err := HTTPClient.Do(r)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	answer, err = io.ReadAll(resp.Body)
	if resp.StatusCode >= http.StatusBadRequest && p.Refusals != nil && path != "/readyz" {
		_, _ = fmt.Fprintf(p.Refusals, "%s %s %.200s: %s\n", time.Now().Format(time.StampMilli), method, path, bytes.TrimSpace(answer))
	}
	return resp.StatusCode, answer, err
}

// Ask sends one request, which the node must answer.
func (p *Process) Ask(method, path, body string) (status int, answer string) {
	p.T.Helper()
	status, text, err := p.Do(context.Background(), method, path, body)
	if err != nil {
		p.T.Fatalf("%s %s at %s: %v", method, path, p.Name, err)
	}
	return status, string(text)
}

// Put sets a resource, as soon as there is a leader for that.
func (p *Process) Put(path, body string) {
	p.T.Helper()
	p.Change(http.MethodPut, path, body)
}

// Change sends an idempotent request, and retries it while there is no leader.
func (p *Process) Change(method, path, body string) {
	p.T.Helper()
	p.Wait(method+" "+path, func() error {
		status, answer := p.Ask(method, path, body)
		if status >= 300 && status != http.StatusServiceUnavailable {
			p.T.Fatalf("%s %s at %s: %d: %s", method, path, p.Name, status, answer)
		}
		if status >= 300 {
			return fmt.Errorf("%d: %s", status, answer)
		}
		return nil
	})
}

// Get returns an error unless the status is 200.
func (p *Process) Get(path string) ([]byte, error) {
	status, answer, err := p.Do(context.Background(), http.MethodGet, path, "")
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("%s: %d: %s", path, status, answer)
	}
	return answer, err
}

func (p *Process) Check(path string) error {
	_, err := p.Get(path)
	return err
}

func (p *Process) GetJSON(path string, v any) error {
	answer, err := p.Get(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(answer, v)
}

// Page polls once.
func (p *Process) Page(query string) wire.Page {
	p.T.Helper()
	var page wire.Page
	if err := p.GetJSON("/v1/events?"+query, &page); err != nil {
		p.T.Fatalf("poll %s at %s: %v", query, p.Name, err)
	}
	return page
}

// Newest asks until the answer is up to date. On a busy machine a leader may be
// silent for 200 ms, and then the node answers with what it has, and says so.
func (p *Process) Newest(query string) (page wire.Page) {
	p.T.Helper()
	p.Wait("a page that is up to date", func() error {
		if page = p.Page(query); !page.UpToDate {
			return fmt.Errorf("got %d events, not up to date", len(page.Events))
		}
		return nil
	})
	return page
}

// Post publishes a text.
func (p *Process) Post(ctx context.Context, topic, data string, header ...string) (status int, answer []byte, err error) {
	return p.Do(ctx, http.MethodPost, "/v1/topics/"+topic+"/events", data, append([]string{"Content-Type", "text/plain"}, header...)...)
}

// Publish posts one event and returns the status and the answer.
func (p *Process) Publish(topic, data string, header ...string) (status int, answer wire.PublishResult) {
	p.T.Helper()
	status, text, err := p.Post(context.Background(), topic, data, header...)
	if err == nil {
		err = json.Unmarshal(text, &answer)
	}
	if err != nil {
		p.T.Fatalf("publish to %s at %s: %d: %s: %v", topic, p.Name, status, text, err)
	}
	return status, answer
}

// Store publishes an event until it is stored: leaders move while machines are busy. By its id, it is stored once.
func (p *Process) Store(topic, data string, header ...string) (stored wire.PublishResult) {
	p.T.Helper()
	header = append([]string{"Pushd-Event-Id", rand.Text()}, header...)
	p.Wait("an event to be stored", func() error {
		status, answer, err := p.Post(context.Background(), topic, data, header...)
		if err == nil && status >= 300 {
			err = fmt.Errorf("status %d: %s", status, answer)
		}
		if err == nil {
			err = json.Unmarshal(answer, &stored)
		}
		return err
	})
	return stored
}

// TryPublish publishes once, and says whether it was acknowledged. The node may be
// down. Trying again is safe.
func (p *Process) TryPublish(topic, data string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	status, _, err := p.Post(ctx, topic, data, "Pushd-Event-Id", topic+"/"+data)
	return err == nil && status < 300
}

// HasMetric says whether a line of /metrics is there.
func (p *Process) HasMetric(line string) bool {
	answer, _ := p.Get("/metrics")
	return strings.Contains(string(answer), "\n"+line+"\n")
}

// EventStream is a stream of a node in the form of SSE.
type EventStream struct {
	t      testing.TB
	Cursor string // where it began
	Body   io.ReadCloser
	lines  *bufio.Scanner
}

// EventSource opens a stream as a browser does, as soon as the node listens.
func (p *Process) EventSource(path string, header ...string) *EventStream {
	p.T.Helper()
	r, err := http.NewRequestWithContext(p.T.Context(), http.MethodGet, p.URL(path), nil)
	if err != nil {
		p.T.Fatal(err)
	}
	r.Header.Set("Accept", "text/event-stream")
	for i := 0; i+1 < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	var resp *http.Response
	p.Wait("listening", func() (err error) {
		resp, err = http.DefaultClient.Do(r)
		return err
	})
	p.T.Cleanup(func() { _ = resp.Body.Close() })
	if resp.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(resp.Body)
		p.T.Fatalf("a stream at %s: got %s: %s, want 200", p.Name, resp.Status, text)
	}
	return &EventStream{p.T, resp.Header.Get("Pushd-Cursor"), resp.Body, bufio.NewScanner(resp.Body)}
}

// Want reads up to a line.
func (s *EventStream) Want(line string) {
	s.t.Helper()
	late := time.AfterFunc(ReadyWithin, func() { _ = s.Body.Close() })
	defer late.Stop()
	for s.lines.Scan() {
		if s.lines.Text() == line {
			return
		}
		if strings.HasPrefix(s.lines.Text(), "event: pushd.error") {
			break
		}
	}
	s.t.Errorf("got %q and %v, want %q", s.lines.Text(), s.lines.Err(), line)
}

// Remove deletes a resource. After an attempt with an unknown outcome it may be gone already.
func (p *Process) Remove(path string) {
	p.T.Helper()
	p.Wait("DELETE "+path, func() error {
		if status, body := p.Ask(http.MethodDelete, path, ""); status >= 300 && status != http.StatusNotFound {
			return fmt.Errorf("%d: %s", status, body)
		}
		return nil
	})
}

// Connections lists client connections, as soon as every node has answered in time.
func (p *Process) Connections(query string) (list protocol.ConnectionList) {
	p.T.Helper()
	p.Wait("an answer of every node", func() error {
		list = protocol.ConnectionList{}
		err := p.GetJSON("/v1/connections?"+query, &list)
		if err == nil && len(list.Missing) > 0 {
			err = fmt.Errorf("%v have not answered", list.Missing)
		}
		return err
	})
	return list
}

// Answer asks until what comes is up to date.
func (p *Process) Answer(request string) (answer any) {
	p.T.Helper()
	p.Wait(request, func() error {
		answer = nil
		err := p.GetJSON(request, &answer)
		if page, ok := answer.(map[string]any); ok && page["up_to_date"] == false {
			return fmt.Errorf("got %v, not up to date", page)
		}
		return err
	})
	return answer
}

// Everything reads all events of a pattern, page by page.
func (p *Process) Everything(pattern string) []wire.Envelope {
	p.T.Helper()
	all, _ := p.EverythingWithGaps(pattern)
	return all
}

// EverythingWithGaps also returns the gaps of all pages.
func (p *Process) EverythingWithGaps(pattern string) (all []wire.Envelope, gaps []protocol.Gap) {
	p.T.Helper()
	cursor := "earliest"
	for {
		page := p.Page("limit=1000&topic=" + pattern + "&after=" + cursor)
		all, gaps = append(all, page.Events...), append(gaps, page.Gaps...)
		if cursor = page.Cursor; page.UpToDate {
			return all, gaps
		}
	}
}

func WantResponse(p *Process, method, path string, status int, part string) {
	p.T.Helper()
	if got, body := p.Ask(method, path, ""); got != status || !strings.Contains(body, part) {
		p.T.Errorf("%s %s on %s: got %d %s, want %d with %s", method, path, p.Name, got, body, status, part)
	}
}
