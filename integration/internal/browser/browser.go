package browser

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
)

// browserVariable names the browser that tests drive: any Chromium.
const browserVariable = "PUSHD_BROWSER"

// Browser is one test's use of a Chromium without a window, whose tabs are opened
// and closed over its DevTools port. What they show comes from a server of the test's own, to
// which they report.
type Browser struct {
	t     testing.TB
	tools string // URL of its DevTools
	pages *httptest.Server

	mu   sync.Mutex // guards what follows
	tabs map[string]*Tab
}

// Tab is a page under way.
type Tab struct {
	browser *Browser
	name    string
	id      string          // DevTools'
	Orders  chan PageOrder  // what it is to do
	reports chan pageReport // what it says
	last    pageReport      // the test's own
	events  []string        // the test's own: what it was given, in order
	Members map[string]int  // the test's own: how often each was seen to leave
}

// PageOrder is something that a page is to do.
type PageOrder struct {
	Info json.RawMessage `json:"info"`
}

// pageReport is what a page says when something has happened.
type pageReport struct {
	Me      string   `json:"me"`
	Members string   `json:"members"` // id and info of each, in order
	Count   int      `json:"count"`
	Left    []string `json:"left"`  // by this change
	Event   string   `json:"event"` // its data
	Error   string   `json:"error"`
}

// Start finds a browser, or skips the test. The tests of a run share it.
func Start(t testing.TB) *Browser {
	t.Helper()
	harness.NotShort(t)
	path := os.Getenv(browserVariable)
	if path == "" {
		path = tool.Find(t, "chromium", "chromium-headless-shell", "chrome-headless-shell", "chromium-browser", "google-chrome")
	}
	chromium.start.Do(func() { chromium.tools, chromium.err = launchChromium(path) })
	if chromium.err != nil {
		t.Fatalf("start %s: %v", path, chromium.err)
	}
	b := &Browser{t: t, tools: chromium.tools, tabs: map[string]*Tab{}}
	b.pages = httptest.NewServer(http.HandlerFunc(b.serve))
	t.Cleanup(b.pages.Close)
	return b
}

// chromium is the process that all browsers of this run are.
var chromium struct {
	start sync.Once // guards what follows
	tools string    // URL of its DevTools
	err   error
}

func launchChromium(path string) (tools string, err error) {
	profile, err := os.MkdirTemp("", "pushd-browser-")
	if err != nil {
		return "", err
	}
	cmd := exec.Command(path, "--headless", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run", "--user-data-dir="+profile,
		"--disable-background-networking", "--disable-component-update", "--disable-sync",
		"--disable-background-timer-throttling", "--disable-renderer-backgrounding", "--remote-debugging-port=0", "about:blank")
	if os.Geteuid() == 0 { // Chromium's sandbox does not start as root
		cmd.Args = append(cmd.Args, "--no-sandbox")
	}
	said, err := cmd.StderrPipe()
	if err != nil {
		return "", err
	}
	if err := cmd.Start(); err != nil {
		return "", err
	}
	harness.AtExit = func() { stopBrowser(cmd, profile) }
	return devTools(said)
}

// stopBrowser lets it end, so that none of its processes writes to its profile
// when that goes.
func stopBrowser(cmd *exec.Cmd, profile string) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = cmd.Wait()
	}()
	_ = cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-ended:
	case <-time.After(5 * time.Second):
		_ = cmd.Process.Kill()
		<-ended
	}
	_ = os.RemoveAll(profile)
}

var devToolsLine = regexp.MustCompile(`DevTools listening on ws://([^/]+)/`)

// devTools waits until the browser says where its DevTools listen.
func devTools(said io.Reader) (string, error) {
	found := make(chan string, 1)
	go func() {
		defer close(found)
		for lines := bufio.NewScanner(said); lines.Scan(); {
			if m := devToolsLine.FindStringSubmatch(lines.Text()); m != nil {
				found <- "http://" + m[1]
			}
		}
	}()
	select {
	case at := <-found:
		if at != "" {
			return at, nil
		}
	case <-time.After(harness.SlowWithin):
	}
	return "", fmt.Errorf("it did not say where its DevTools listen within %v", harness.SlowWithin)
}

// devTarget is a tab as DevTools describe it.
type devTarget struct{ ID, WebSocketDebuggerURL string }

// NewTab opens an address in a tab, which is closed when the test ends.
func (b *Browser) NewTab(t testing.TB, address string) (made devTarget) {
	t.Helper()
	b.Tool(http.MethodPut, "/json/new?"+url.QueryEscape(address), &made)
	t.Cleanup(func() {
		if resp, err := harness.HTTPClient.Get(b.tools + "/json/close/" + made.ID); err == nil { // the test may have closed it
			_ = resp.Body.Close()
		}
	})
	return made
}

// Open opens a page that is present in a topic as name, by way of nodes, the
// first of which it begins with.
func (b *Browser) Open(name, via, topic string, nodes ...*harness.Process) *Tab {
	b.t.Helper()
	p := &Tab{browser: b, name: name, Orders: make(chan PageOrder, 10), reports: make(chan pageReport, 1000), Members: map[string]int{}}
	b.mu.Lock()
	b.tabs[name] = p
	b.mu.Unlock()
	q := url.Values{"me": {name}, "via": {via}, "topic": {topic}}
	for _, n := range nodes {
		q.Add("node", n.URL(""))
	}
	p.id = b.NewTab(b.t, b.pages.URL+"/?"+q.Encode()).ID
	return p
}

// Tool asks the browser's DevTools.
func (b *Browser) Tool(method, path string, into any) {
	b.t.Helper()
	req, err := http.NewRequestWithContext(b.t.Context(), method, b.tools+path, nil)
	if err != nil {
		b.t.Fatal(err)
	}
	resp, err := harness.HTTPClient.Do(req)
	if err != nil {
		b.t.Fatalf("DevTools: %v", err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		b.t.Fatalf("DevTools: %s %s: got %s %s (%v)", method, path, resp.Status, body, err)
	}
	if into != nil {
		if err := json.Unmarshal(body, into); err != nil {
			b.t.Fatalf("DevTools: %s: %v", body, err)
		}
	}
}

// Shut closes the tab, as its user would.
func (p *Tab) Shut() {
	p.browser.t.Helper()
	p.browser.Tool(http.MethodGet, "/json/close/"+p.id, nil)
}

// serve gives pages what they show and what they are to do, and takes what they
// say.
func (b *Browser) serve(w http.ResponseWriter, r *http.Request) {
	b.mu.Lock()
	p := b.tabs[r.URL.Query().Get("me")]
	b.mu.Unlock()
	switch {
	case p == nil:
		http.NotFound(w, r)
	case r.URL.Path == "/order":
		select {
		case o := <-p.Orders:
			_ = json.NewEncoder(w).Encode(o)
		case <-r.Context().Done():
		}
	case r.URL.Path == "/report":
		var report pageReport
		if err := json.NewDecoder(r.Body).Decode(&report); err != nil {
			b.t.Errorf("%s reports nonsense: %v", p.name, err)
		}
		p.reports <- report
	default:
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		_, _ = io.WriteString(w, presencePage)
	}
}

// Want waits until the page shows these members, each with its info.
func (p *Tab) Want(members ...string) {
	p.browser.t.Helper()
	want := strings.Join(members, " ")
	p.until(fmt.Sprintf("the members %q", want), func() bool { return p.last.Members == want && p.last.Count == len(members) })
}

// WantEvents waits until the page was given exactly these events.
func (p *Tab) WantEvents(want ...string) {
	p.browser.t.Helper()
	p.until(fmt.Sprintf("the events %v", want), func() bool { return len(p.events) >= len(want) })
	if !slices.Equal(p.events, want) {
		p.browser.t.Errorf("%s got events %v, want %v", p.name, p.events, want)
	}
}

// until takes what the page says until all is as it should be.
func (p *Tab) until(what string, ok func() bool) {
	t := p.browser.t
	t.Helper()
	late := time.After(harness.ReadyWithin)
	for !ok() {
		select {
		case r := <-p.reports:
			p.take(r)
		case <-late:
			t.Fatalf("%s does not show %s within %v: members %q, count %d, events %v, last error %q",
				p.name, what, harness.ReadyWithin, p.last.Members, p.last.Count, p.events, p.last.Error)
		}
	}
}

func (p *Tab) take(r pageReport) {
	if r.Event != "" {
		p.events = append(p.events, r.Event)
	}
	for _, id := range r.Left {
		p.Members[id]++
	}
	p.last = r
}
