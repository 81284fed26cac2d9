package peers

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/peers/internal/crowd"
	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
	"github.com/pushd/pushd/protocol/client"
)

const (
	stormClients = 15_000
	stormMissed  = 3                // events per client
	stormCalm    = 200              // clients that first connect one at a time
	stormInterim = 60 * time.Second // a longer storm also reports its progress at this time
	stormLimit   = 2 * stormInterim
	stormCores   = "cores: the node, other nodes, clients, stolen"
)

var (
	_ = addOverload(overload{name: "storm-rsa", title: "15,000 TLS clients reconnect, RSA 2048", run: func(t *trial) { runStorm(t, rig.NewRSACertificate(t.B), false) }})
	_ = addOverload(overload{name: "storm-ecdsa", title: "15,000 TLS clients reconnect, ECDSA P-256", run: func(t *trial) { runStorm(t, rig.NewCertificate(t.B), false) }})
	_ = addOverload(overload{name: "storm-http2", title: "15,000 SSE clients reconnect over HTTP/2, ECDSA P-256", run: func(t *trial) { runStorm(t, rig.NewCertificate(t.B), true) }})
)

// runStorm has clients with TLS and tokens reach one of three nodes within a second, and resume.
func runStorm(t *trial, c rig.Certificate, http2 bool) {
	t.secure = peer.NewSecurity(t.B, c)
	node := t.startThree(peer.AgentOptions{})[0]
	plan := stormPlan{Addr: netip.MustParseAddrPort(node.Addr), Secret: t.secure.Secret, Clients: t.scaled(stormClients), HTTP2: http2}
	plan.Cursor = publishMissed(t, node.Client(t.B), stormCalm+plan.Clients)
	config, err := json.Marshal(plan)
	rig.Must(t.B, err)
	// At a lower priority the clients would fall behind a fast node, and time out on responses that have long arrived.
	clients := proc.Start(t.B, []string{stormVariable + "=" + string(config), "GOMAXPROCS=1", "GOGC=400"}, os.Args[0])
	defer clients.End()
	replies := json.NewDecoder(clients.Stdout)
	ask := func(command string) (p stormProgress) {
		_, _ = fmt.Fprintln(clients.Stdin, command)
		rig.Must(t.B, replies.Decode(&p))
		return p
	}
	ask("prepare")
	calm := node.Clock(t.B)
	ask("calm")
	calm = (node.Clock(t.B) - calm) / stormCalm

	var progress stormProgress
	var first, last stormUsage
	var back []string
	t.measure([]*peer.Agent{node}, func() {
		first = readStormUsage(t, clients)
		progress, last = ask("storm"), first
		for traced := first; progress.Back < plan.Clients; {
			took := last.at.Sub(first.at)
			if collapsed := took > stormInterim/2 && progress.Back < plan.Clients/10; collapsed || took >= stormLimit {
				clients.End() // so that the node recovers, and reports its elections
				break
			}
			if took >= stormInterim && back == nil {
				back = append(back, progress.backAfter(took))
			}
			time.Sleep(200 * time.Millisecond)
			progress, last = ask("progress"), readStormUsage(t, clients)
			if testing.Verbose() && last.at.Sub(traced.at) >= 4*time.Second {
				fmt.Printf("%s; %s: %s\n", progress.backAfter(last.at.Sub(first.at)), stormCores, last.coresSince(traced))
				traced = last
			}
		}
	})
	each := float64(last.node-first.node) / float64(max(1, progress.Back))
	t.report("clients back", "%s", strings.Join(append(back, progress.backAfter(last.at.Sub(first.at))), "; "))
	t.report("failed attempts", "%s", report.Thousands(progress.Failed))
	t.report("CPU per client that is back", "%s ms, against %s ms without the storm", report.Figure(each/1e6), report.Figure(calm.Seconds()*1e3))
	t.Logf("%s: %s", stormCores, last.coresSince(first))
}

func (p stormProgress) backAfter(d time.Duration) string {
	return fmt.Sprintf("%s after %.0f s", report.Thousands(p.Back), d.Seconds())
}

// stormUsage says where the processors' time has gone up to a moment.
type stormUsage struct {
	at                            time.Time
	node, others, clients, stolen time.Duration
}

func readStormUsage(t *trial, clients *proc.Process) stormUsage {
	return stormUsage{time.Now(), t.nodes[0].Clock(t.B), t.nodes[1].Clock(t.B) + t.nodes[2].Clock(t.B), clients.Clock(t.B), stolenTime(t.B)}
}

// coresSince returns the average number of cores that each party has used.
func (u stormUsage) coresSince(before stormUsage) string {
	cores := func(d time.Duration) float64 { return float64(d) / float64(u.at.Sub(before.at)) }
	return fmt.Sprintf("%.2f, %.2f, %.2f, %.2f",
		cores(u.node-before.node), cores(u.others-before.others), cores(u.clients-before.clients), cores(u.stolen-before.stolen))
}

// stolenTime returns for how long the hypervisor has withheld processors from this machine.
func stolenTime(b *testing.B) time.Duration {
	b.Helper()
	const column, tick = 8, 10 * time.Millisecond // see proc_stat(5)
	ticks, err := strconv.ParseInt(strings.Fields(rig.ReadFile(b, "/proc/stat"))[column], 10, 64)
	rig.Must(b, err)
	return time.Duration(ticks) * tick
}

// publishMissed publishes to each client's topic, and returns a cursor before those events.
func publishMissed(t *trial, c *client.Client, clients int) string {
	page, err := c.History(t.Context(), []string{"user.*"}, "latest", 1)
	rig.Must(t.B, err)
	p := c.Publisher()
	defer p.Close()
	rig.InParallel(t.B, clients*stormMissed, 1024, func(i int) error {
		_, err := p.Publish(t.Context(), client.Event{Topic: userTopics(i % clients)[0], ContentType: "text/plain", Data: crowd.Padding})
		return err
	})
	return page.Cursor
}
