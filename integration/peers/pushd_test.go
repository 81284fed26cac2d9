package peers

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

// pushdTrio is a cluster of three storage nodes.
type pushdTrio struct {
	system
	seed       string              // a gossip address
	publishers []*client.Publisher // one per node
}

// startAgent runs a node and waits until it is ready.
func startAgent(b *testing.B, binary, name string, args ...string) (p *process, addr, gossip string) {
	b.Helper()
	addr, gossip = freeAddr(b), freeAddr(b)
	args = append(append([]string{"agent"}, args...), "--node-name", name, "--data-dir", b.TempDir(),
		"--client-addr", addr, "--peer-addr", freeAddr(b), "--gossip-addr", gossip)
	p = startProcess(b, nil, binary, args...)
	wait(b, "a pushd node", func() error { return getJSON("http://"+addr+"/readyz", nil) })
	return p, addr, gossip
}

// startPushd runs three nodes and waits until each partition has its replicas.
func startPushd(b *testing.B, name, binary string) *pushdTrio {
	b.Helper()
	s := &pushdTrio{system: system{name: name}}
	var first string
	var join []string
	for i := range 3 {
		node, addr, gossip := startAgent(b, binary, fmt.Sprint("n", i+1), join...)
		if i == 0 {
			first, s.seed, join = addr, gossip, []string{"join", gossip}
		}
		s.processes, s.addrs = append(s.processes, node), append(s.addrs, addr)
		c, err := client.New(client.Options{Servers: []string{"http://" + addr}})
		if err != nil {
			b.Fatal(err)
		}
		p := c.Publisher()
		b.Cleanup(p.Close)
		s.publishers = append(s.publishers, p)
	}
	wait(b, "three replicas of each partition", func() error { return replicated("http://" + first + "/v1/cluster") })
	s.publish = func(turn, topic int) error {
		m := client.Event{Topic: fmt.Sprintf("bench.%d.%d", topic%partitions, topic), Data: payload, ContentType: "text/plain"}
		_, err := s.publishers[turn%len(s.publishers)].Publish(context.Background(), m)
		return err
	}
	return s
}

// replicated returns nil when every partition has three voters and a leader.
func replicated(url string) error {
	var s protocol.ClusterStatus
	if err := getJSON(url, &s); err != nil {
		return err
	}
	if len(s.Partitions) != partitions {
		return fmt.Errorf("%d partitions", len(s.Partitions))
	}
	for _, p := range s.Partitions {
		voters := 0
		for _, r := range p.Replicas {
			if r.Voter {
				voters++
			}
		}
		if voters != 3 || p.Leader == "" {
			return fmt.Errorf("partition %d has %d voters and leader %q", p.ID, voters, p.Leader)
		}
	}
	return nil
}

var httpClient = &http.Client{
	Timeout:   5 * time.Second,
	Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}, // certificates are newCertificate's
}

func getJSON(url string, v any) error {
	resp, err := httpClient.Get(url)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", url, resp.Status)
	}
	if v == nil {
		return nil
	}
	return json.NewDecoder(resp.Body).Decode(v)
}

var payload = []byte(strings.Repeat("x", 256))
