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

	"github.com/pushd/pushd/protocol/client"
)

// pushdTrio is a cluster of three storage nodes.
type pushdTrio struct {
	system
	seed       string              // a gossip address
	publishers []*client.Publisher // one per node
}

// startPushd runs three nodes and waits until each partition has its replicas and its final leader. secure may be nil.
func startPushd(b *testing.B, v build, secure *security) *pushdTrio {
	b.Helper()
	s := &pushdTrio{system: system{name: v.name()}}
	var admin *client.Admin
	for i := range 3 {
		node := startAgent(b, v.binary, agentOptions{name: fmt.Sprint("n", i+1), join: s.seed, secure: secure})
		c := node.client(b)
		if i == 0 {
			admin, s.seed = c.Admin(), node.gossip
		}
		s.processes, s.addrs = append(s.processes, node.process), append(s.addrs, node.addr)
		p := c.Publisher()
		b.Cleanup(p.Close)
		s.publishers = append(s.publishers, p)
	}
	wait(b, "three replicas of each partition", func() error { return replicated(b.Context(), admin) })
	wait(b, "evenly spread leaders", func() error { return evenlyLed(b.Context(), admin) })
	s.publish = publishToPushd(s.publishers...)
	return s
}

// publishToPushd returns a [system.publish].
func publishToPushd(publishers ...*client.Publisher) func(turn, topic int) error {
	return func(turn, topic int) error {
		m := client.Event{Topic: fmt.Sprintf("bench.%d.%d", topic%partitions, topic), Data: payload, ContentType: "text/plain"}
		_, err := publishers[turn%len(publishers)].Publish(context.Background(), m)
		return err
	}
}

// replicated returns nil when every partition has three voters and a leader.
func replicated(ctx context.Context, admin *client.Admin) error {
	s, err := admin.Cluster(ctx)
	if err != nil {
		return err
	}
	if len(s.Partitions) == 0 {
		return errNone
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
