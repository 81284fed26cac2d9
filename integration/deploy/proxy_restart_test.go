//go:build ci

package deploy

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/proxy"
)

// startGuidesCaddy runs the guide's Caddyfile with other addresses, and without certificates or the admin port.
func startGuidesCaddy(t *testing.T, nodes []*harness.Process) *harness.Process {
	page, err := os.ReadFile("../../cmd/pushd/docs/proxies.md")
	rest := regexp.MustCompile(`(?s)\npush\.example\.com \{\n\treverse_proxy [^{]+(.*?\n\}\n)`).FindSubmatch(page)
	if rest == nil {
		t.Fatalf("the guide has no Caddyfile: %v", err)
	}
	p := harness.NewNode(t, "caddy")
	host, _, _ := strings.Cut(p.Client, ":")
	config := fmt.Sprintf("{\nadmin off\n}\nhttp://%s {\nbind %s\nreverse_proxy %s %s", p.Client, host, proxy.ClientAddrs(nodes, " "), rest[1])
	return proxy.Serve(p, config, "run", "--adapter", "caddyfile", "--config")
}

func startEveryProxy(t *testing.T, nodes ...*harness.Process) []*harness.Process {
	return []*harness.Process{proxy.StartGeneratedNginx(t, nodes), proxy.StartGeneratedHAProxy(t, nodes), startGuidesCaddy(t, nodes)}
}

// streamsPerProxy puts a stream on each node, and stays below a browser's six connections per host.
const streamsPerProxy = 4

// eventSourcePage shows what each of its streams has received. It never replaces an EventSource.
const eventSourcePage = `<!doctype html><body>loaded<script>
function follow(name, url) {
	const source = new EventSource(url + "/v1/topics/news/events");
	const line = document.body.appendChild(document.createElement("p"));
	let received = "", failures = 0;
	const show = () => line.textContent = name + " has [" + received + "]" + (failures > 1 ? " and retries" : "");
	source.addEventListener("pushd.position", () => { failures = 0; show(); });
	source.onmessage = (event) => { received += event.data; show(); };
	source.onerror = () => { failures++; if (source.readyState === source.CLOSED) received += "closed"; show(); };
}
</script>`

// proxiedPage is a page of another origin, with streams through every supplied proxy file.
type proxiedPage struct {
	t         *testing.T
	tab       *browser.DevTab
	proxies   []*harness.Process
	streams   []string
	published string
}

func openProxiedPage(t *testing.T, nodes []*harness.Process) *proxiedPage {
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, eventSourcePage) }))
	t.Cleanup(site.Close)
	p := &proxiedPage{t: t, proxies: startEveryProxy(t, nodes...)}
	p.tab = browser.Start(t).OpenPage(t, site.URL)
	if err := p.tab.WaitFor("loaded"); err != nil {
		t.Fatal(err)
	}
	for _, proxy := range p.proxies {
		for i := range streamsPerProxy {
			name := fmt.Sprint(proxy.Name, i)
			p.streams = append(p.streams, name)
			if _, err := p.tab.Evaluate(fmt.Sprintf("follow(%q, %q)", name, proxy.URL(""))); err != nil {
				t.Fatal(err)
			}
		}
	}
	p.wantAll("")
	return p
}

// publish bypasses the proxies, since a finished request would make nginx trust a node again.
func (p *proxiedPage) publish(node *harness.Process) {
	data := string(rune('a' + len(p.published)))
	node.Store("news", data)
	p.published += data
}

// WantAll waits until every stream has each event once and in order, and is in the given state.
func (p *proxiedPage) wantAll(state string) {
	p.t.Helper()
	for _, name := range p.streams {
		want := fmt.Sprintf("%s has [%s]%s", name, p.published, state)
		if err := p.tab.WaitFor(want); err != nil {
			p.t.Fatalf("want %q: %v", want, err)
		}
	}
}

func TestAnEventSourceSurvivesARestartBehindEveryProxy(t *testing.T) {
	t.Parallel()
	node := harness.StartNode(t, "n1", "--partitions", "1")
	page := openProxiedPage(t, []*harness.Process{node})
	for _, end := range []func(){node.Stop, node.Kill} {
		end()
		for _, proxy := range page.proxies {
			wantOnlyStreamsToSucceed(t, proxy)
		}
		page.wantAll(" and retries")

		// At an address that no proxy knows, so that only a stream which has kept its position gets the event.
		known := node.Client
		harness.WithClient(node, harness.FreeAddr(t)).Serve()
		page.publish(node)
		node.Kill()
		harness.WithClient(node, known).Serve()
		page.wantAll("")
	}
}

// wantOnlyStreamsToSucceed checks that a proxy without nodes still fails a publish and a poll.
func wantOnlyStreamsToSucceed(t *testing.T, proxy *harness.Process) {
	t.Helper()
	for method, accept := range map[string]string{http.MethodPost: "text/event-stream", http.MethodGet: "application/json"} {
		if status, _, err := proxy.Do(t.Context(), method, "/v1/topics/other/events", "", "Accept", accept); status < http.StatusBadGateway {
			t.Errorf("%s, %s for %s: got %d, %v; want 502 to 504", proxy.Name, method, accept, status, err)
		}
	}
}

func TestAnEventSourceSurvivesARollingRestartBehindEveryProxy(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3, "--partitions", "1")
	page := openProxiedPage(t, nodes)
	nginx := page.proxies[0]
	for _, node := range nodes {
		node.Stop()
		for range 2 * len(nodes) { // nginx has no health checks, so some of these try the stopped node
			nginx.EventSource("/v1/topics/news/events").Want("event: pushd.position")
		}
		page.publish(harness.Another(nodes, node))
		page.wantAll("")
		node.Serve()
	}
	page.publish(nodes[0])
	page.wantAll("")
}
