package peers

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"time"

	"github.com/pushd/pushd/protocol/client"
)

const (
	stormClients = 15_000
	stormMissed  = 3                // events per client
	stormCalm    = 200              // clients that first connect one at a time
	stormLimit   = 60 * time.Second // the target
)

var (
	_ = addOverload(overload{name: "storm", title: "15,000 TLS clients reconnect", run: func(t *trial) { runStorm(t, false) }})
	_ = addOverload(overload{name: "impatient", title: "the same with the backoff of 0.5.0's client", run: func(t *trial) { runStorm(t, true) }})
)

// runStorm has clients with an RSA 2048 certificate and tokens reach one of three nodes within a second, and resume.
func runStorm(t *trial, impatient bool) {
	t.secure = newSecurity(t.B, newRSACertificate(t.B))
	node := t.startThree(agentOptions{})[0]
	plan := stormPlan{Addr: netip.MustParseAddrPort(node.addr), Secret: t.secure.secret, Clients: t.scaled(stormClients), Impatient: impatient}
	plan.Cursor = publishMissed(t, node.client(t.B), stormCalm+plan.Clients)
	config, err := json.Marshal(plan)
	must(t.B, err)
	// The clients stand in for other machines, so they yield to the nodes.
	clients := startProcess(t.B, []string{stormVariable + "=" + string(config), "GOMAXPROCS=1", "GOGC=400"}, "nice", os.Args[0])
	defer clients.end()
	replies := json.NewDecoder(clients.stdout)
	ask := func(command string) (p stormProgress) {
		_, _ = fmt.Fprintln(clients.stdin, command)
		must(t.B, replies.Decode(&p))
		return p
	}
	ask("prepare")
	calm := node.clock(t.B)
	ask("calm")
	calm = (node.clock(t.B) - calm) / stormCalm

	var progress stormProgress
	var took, cpu time.Duration
	t.measure([]*agent{node}, func() {
		began, before := time.Now(), node.clock(t.B)
		for progress = ask("storm"); progress.Back < plan.Clients && took < stormLimit; took = time.Since(began) {
			if took > stormLimit/2 && progress.Back < plan.Clients/10 {
				break // it has collapsed
			}
			time.Sleep(200 * time.Millisecond)
			progress = ask("progress")
		}
		cpu = node.clock(t.B) - before
		clients.end()
	})
	t.report("clients back", "%s in %.0f s", thousands(progress.Back), took.Seconds())
	t.report("failed attempts", "%s", thousands(progress.Failed))
	t.report("CPU per client that is back", "%s× a calm connection's", figure(float64(cpu)/float64(max(1, progress.Back))/float64(calm)))
}

// publishMissed publishes to each client's topic, and returns a cursor before those events.
func publishMissed(t *trial, c *client.Client, clients int) string {
	page, err := c.History(t.Context(), []string{"user.*"}, "latest", 1)
	must(t.B, err)
	p := c.Publisher()
	defer p.Close()
	inParallel(t.B, clients*stormMissed, 1024, func(i int) error {
		_, err := p.Publish(t.Context(), client.Event{Topic: userTopics(i % clients)[0], ContentType: "text/plain", Data: padding})
		return err
	})
	return page.Cursor
}
