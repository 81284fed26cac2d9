package peers

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/peers/internal/crowd"
	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
	"github.com/pushd/pushd/protocol"
)

// webhookLoad is a backlog of events for endpoints that have a host and a topic each.
type webhookLoad struct {
	id, name      string
	hosts, events int
	delay         time.Duration // of each response
	threeNodes    bool
	inFlight      int // of the plain client
}

var webhookLoads = []webhookLoad{
	{id: "one", name: "1 endpoint, 50 ms per response, three nodes", hosts: 1, events: 320, delay: 50 * time.Millisecond, threeNodes: true, inFlight: 8},
	{id: "thousand", name: "1,000 endpoints", hosts: 1000, events: 5000, inFlight: 256},
	{id: "most", name: "10,000 endpoints", hosts: maxEndpoints, events: maxEndpoints, inFlight: 256},
}

// sender brings events to endpoints of its own.
type sender struct {
	name      string
	to        *endpoints
	processes []*proc.Process
	send      func(events int) // to the hosts in turn
}

// BenchmarkWebhookRate compares webhooks with a plain Go client, which stores and signs nothing.
func BenchmarkWebhookRate(b *testing.B) {
	rate, cpu := report.NewTable("webhooks-rate", "Webhook deliveries per second"), report.NewTable("webhooks-cpu", "µs of CPU per webhook delivery")
	rate.More = true
	for _, l := range webhookLoads {
		b.Run(l.id, func(b *testing.B) {
			l.hosts, l.events = rig.Scaled(b, l.hosts), rig.Scaled(b, l.events)
			senders := append(rig.PerBuild(func(v rig.Build) sender { return l.pushd(b, v) }), l.plainClient(b))
			for _, s := range senders {
				s.measure(b, l.hosts) // opens the connections
			}
			for round := range rig.Rounds(b) {
				for _, s := range rig.InTurn(round, senders) {
					took, used := s.measure(b, l.events)
					rate.Add(l.name, s.name, float64(l.events)/took.Seconds())
					if l.delay == 0 { // otherwise the nodes mostly idle
						cpu.Add(l.name, s.name, rig.Microseconds(used, l.events))
					}
				}
			}
		})
	}
	if b.Failed() || len(rate.Loads) < len(webhookLoads) {
		fmt.Printf("\n%s", rate.Markdown())
		return
	}
	rate.Write(b)
	cpu.Write(b)
}

func (s sender) measure(b *testing.B, events int) (took, cpu time.Duration) {
	b.Helper()
	for _, p := range s.processes {
		cpu -= p.Clock(b)
	}
	began := time.Now()
	s.send(events)
	took = s.to.await(events)[events-1].At.Sub(began)
	for _, p := range s.processes {
		cpu += p.Clock(b)
	}
	return took, cpu
}

func (l webhookLoad) pushd(b *testing.B, v rig.Build) sender {
	b.Helper()
	t, s := &trial{B: b, binary: v.Binary}, sender{name: v.Name(), to: startEndpoints(b)}
	options := s.to.agentOptions("--max-connections", "100") // leaves nearly half of the descriptors to the endpoints
	if l.threeNodes {
		t.startThree(options)
	} else {
		t.start(options)
	}
	for _, a := range t.nodes {
		s.processes = append(s.processes, a.Process)
	}
	s.to.register(t.nodes[0], l.hosts, func(int) time.Duration { return l.delay })
	s.send = func(events int) { publishToHosts(t, l.hosts, events) }
	return s
}

func (l webhookLoad) plainClient(b *testing.B) sender {
	b.Helper()
	self := &proc.Process{Cmd: &exec.Cmd{Process: &os.Process{Pid: os.Getpid()}}}
	s := sender{name: "plain Go client", to: startEndpoints(b), processes: []*proc.Process{self}}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(rig.ReadFile(b, s.to.authority.Cert)))
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true}, Timeout: crowd.Patience}
	b.Cleanup(client.CloseIdleConnections)
	s.send = func(events int) {
		body := stampedPayload(time.Now())
		rig.InParallel(b, events, l.inFlight, func(i int) error {
			resp, err := client.Post(s.to.url(i%l.hosts, l.delay), "text/plain", strings.NewReader(body))
			if err != nil {
				return err
			}
			return resp.Body.Close()
		})
	}
	return s
}

// agentOptions are those of a node that may send to the endpoints.
func (e *endpoints) agentOptions(flags ...string) peer.AgentOptions {
	return peer.AgentOptions{Flags: append(flags, "--webhook-allow-host", "127.1.0.0/16", "--webhook-no-verify", "--webhook-ca-file", e.authority.Cert)}
}

// register creates a webhook for each of the first hosts, whose topic is the host's itemTopic.
func (e *endpoints) register(at *peer.Agent, hosts int, delay func(host int) time.Duration) {
	e.b.Helper()
	admin, began := at.Client(e.b).Admin(), time.Now()
	rig.InParallel(e.b, hosts, 64, func(host int) error {
		_, err := admin.AddWebhook(e.b.Context(), protocol.WebhookSpec{URL: e.url(host, delay(host)), Topics: []string{itemTopic(host)}})
		return err
	})
	e.b.Logf("registered %d webhooks in %.1f s", hosts, time.Since(began).Seconds())
}

// publishToHosts publishes to the hosts' topics in turn, on the trial's first node.
func publishToHosts(t *trial, hosts, events int) {
	t.Helper()
	const batch = 250
	p := newBulkPublisher(t, t.nodes[0], hosts)
	defer p.http.CloseIdleConnections()
	for first := 0; first < events; first += batch {
		rig.Must(t.B, p.publish(first, min(batch, events-first), stampedPayload(time.Now())))
	}
}
