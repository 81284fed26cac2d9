//go:build ci

package clients

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
)

// badNetwork is testdata/badnetwork.json.
type badNetwork struct {
	Transports []string          `json:"transports"`
	Faults     map[string]string `json:"faults"`
	Events     struct {
		Before int `json:"before"`
		During int `json:"during"`
		After  int `json:"after"`
	} `json:"events"`
	Quick, Long badWeather
}

// badWeather is how long faults take, how long clients may need afterwards, and their options. While no server answers,
// clients wait ever longer for one, up to 15 s.
type badWeather struct {
	FaultMS      int             `json:"fault_ms"`
	BackWithinMS int             `json:"back_within_ms"`
	Client       json.RawMessage `json:"client"`
}

// badCase is one client's way through one fault.
type badCase struct {
	Name   string          `json:"name"`
	URL    string          `json:"url"`
	Topic  string          `json:"topic"`
	Via    string          `json:"via"`
	Client json.RawMessage `json:"client"`

	fault string
	proxy *badProxy
	got   []string // events
	log   []string // states and errors
	open  bool
	via   string // the transport in use
}

// badReport is what a client says about its case.
type badReport struct {
	Case  string `json:"case"`
	Event string `json:"event"`
	State string `json:"state"`
	Via   string `json:"via"`
	Error string `json:"error"`
}

//go:embed testdata/badnetwork.json
var badNetworkText []byte

//go:embed testdata/badnetwork.mjs
var badNetworkPlayer string

func TestClientsGetEachEventOnceOverBadNetworks(t *testing.T) {
	t.Parallel()
	var plan badNetwork
	if err := json.Unmarshal(badNetworkText, &plan); err != nil {
		t.Fatal(err)
	}
	weather := plan.Quick
	if harness.LongChaos() {
		weather = plan.Long
	}
	nodes := harness.StartCluster(t, 3)
	for name, start := range map[string]func(t *testing.T, control string){"node": playInNode, "chromium": playInBrowser, "go": playInGo} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newBadGame(t, plan, weather, nodes, name)
			start(t, g.control.URL)
			g.play()
		})
	}
}

// badGame is one player's run through all cases at once.
type badGame struct {
	t       *testing.T
	plan    badNetwork
	weather badWeather
	nodes   []*harness.Process
	control *httptest.Server
	cases   []*badCase
	reports chan badReport
	next    int // number of the next event
}

func newBadGame(t *testing.T, plan badNetwork, weather badWeather, nodes []*harness.Process, name string) *badGame {
	g := &badGame{t: t, plan: plan, weather: weather, nodes: nodes, reports: make(chan badReport, 10_000), next: 1}
	for fault := range plan.Faults {
		for _, via := range plan.Transports {
			proxy := startBadProxy(t, nodes)
			g.cases = append(g.cases, &badCase{
				Name: fault + " " + via, URL: proxy.url, Topic: strings.Join([]string{"bad", name, fault, via}, "."), Via: via, Client: weather.Client,
				fault: fault, proxy: proxy,
			})
		}
	}
	g.control = httptest.NewServer(http.HandlerFunc(g.serve))
	t.Cleanup(g.control.Close)
	return g
}

// serve tells the player what to do, and takes its reports.
func (g *badGame) serve(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Access-Control-Allow-Origin", "*")
	switch r.URL.Path {
	case "/cases":
		_ = json.NewEncoder(w).Encode(g.cases)
	case "/report":
		var report badReport
		if err := json.NewDecoder(r.Body).Decode(&report); err != nil {
			g.t.Errorf("a report is nonsense: %v", err)
		}
		g.reports <- report
	case "/player.mjs":
		w.Header().Set("Content-Type", "text/javascript")
		_, _ = io.WriteString(w, badNetworkPlayer)
	default:
		w.Header().Set("Content-Type", "text/html")
		_, _ = fmt.Fprintf(w, `<!doctype html><script type="module">
import { Client } from %q;
import { play } from "/player.mjs";
play(Client, location.origin);
</script>`, g.nodes[0].URL("/pushd.js"))
	}
}

// play has the faults begin and end, and events published all the while.
func (g *badGame) play() {
	g.await("is open", harness.SlowWithin, func(c *badCase) bool { return c.open })
	g.publish(g.plan.Events.Before)
	g.awaitEvents()
	for _, c := range g.cases {
		c.proxy.begin(c.fault)
	}
	g.publish(g.plan.Events.During)
	g.listen(g.fault())
	for _, c := range g.cases {
		c.proxy.end()
	}
	g.publish(g.plan.Events.After)
	g.awaitEvents()
	g.await("is back at WebSocket", g.within()+2*g.fault(), func(c *badCase) bool { return c.Via != "auto" || c.open && c.via == "ws" })
	g.publish(1) // what came twice has come before this
	g.awaitEvents()
}

// publish publishes the next n events to each case's topic, past the proxies.
func (g *badGame) publish(n int) {
	for range n {
		for i, c := range g.cases {
			g.nodes[(i+g.next)%len(g.nodes)].Store(c.Topic, fmt.Sprint(g.next))
		}
		g.next++
	}
}

// awaitEvents waits until each case has all events, and nothing else.
func (g *badGame) awaitEvents() {
	g.t.Helper()
	var want []string
	for i := 1; i < g.next; i++ {
		want = append(want, fmt.Sprint(i))
	}
	g.await("has "+strings.Join(want, " "), g.within(), func(c *badCase) bool { return len(c.got) >= len(want) })
	for _, c := range g.cases {
		if !slices.Equal(c.got, want) {
			g.t.Errorf("%s: got events %v, want %v; %v", c.Name, c.got, want, c.log)
		}
	}
}

// fault is how long faults take.
func (g *badGame) fault() time.Duration { return time.Duration(g.weather.FaultMS) * time.Millisecond }

// within is how long clients may take to be back.
func (g *badGame) within() time.Duration {
	return time.Duration(g.weather.BackWithinMS) * time.Millisecond
}

// await takes reports until each case is as it should be.
func (g *badGame) await(what string, within time.Duration, ok func(*badCase) bool) {
	g.t.Helper()
	late := time.After(within)
	for {
		waiting := slices.DeleteFunc(slices.Clone(g.cases), ok)
		if len(waiting) == 0 {
			return
		}
		select {
		case r := <-g.reports:
			g.take(r)
		case <-late:
			for _, c := range waiting {
				g.t.Errorf("%s: after %v it is not true that it %s: events %v, via %s, %v", c.Name, within, what, c.got, c.via, c.log)
			}
			g.t.FailNow()
		}
	}
}

// listen takes reports for a while.
func (g *badGame) listen(d time.Duration) {
	over := time.After(d)
	for {
		select {
		case r := <-g.reports:
			g.take(r)
		case <-over:
			return
		}
	}
}

func (g *badGame) take(r badReport) {
	i := slices.IndexFunc(g.cases, func(c *badCase) bool { return c.Name == r.Case })
	c := g.cases[i]
	switch {
	case r.Event != "":
		c.got = append(c.got, r.Event)
	case r.State != "":
		c.open, c.via = r.State == "open", r.Via
		c.log = append(c.log, r.State+" via "+r.Via)
	default:
		c.log = append(c.log, r.Error)
	}
}

// playInNode plays the cases by the client's modules.
func playInNode(t *testing.T, control string) {
	node := tool.Find(t, "node")
	client, err := filepath.Abs("../../protocol/js/pushd.js")
	if err != nil {
		t.Fatal(err)
	}
	script := fmt.Sprintf(`const [{ Client }, { play }] = await Promise.all([import(%q), import(%q)]); play(Client, %q);`,
		client, "data:text/javascript,"+url.PathEscape(badNetworkPlayer), control)
	ctx, cancel := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, node, "--experimental-websocket", "--input-type=module", "-e", script)
	var said harness.TailBuffer
	cmd.Stdout, cmd.Stderr = &said, &said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cancel()
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("node said: %s", &said)
		}
	})
}

func playInBrowser(t *testing.T, control string) {
	browser.Start(t).NewTab(t, control)
}
