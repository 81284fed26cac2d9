package peers

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/peers/internal/peer"
)

const topicsPerBatch = 1000

var smallPayload = strings.Repeat("x", 64)

// idleTopic returns the name of topic n. Names have 37 bytes on average, and come in a random order.
func idleTopic(n int) string {
	sum := sha256.Sum256(fmt.Append(nil, n))
	if n%2 == 1 {
		return fmt.Sprintf("streams.%x", sum[:12])
	}
	return fmt.Sprintf("users.%x-%x-%x-%x-%x", sum[:4], sum[4:6], sum[6:8], sum[8:10], sum[10:16])
}

func startForTopics(b *testing.B, binary string) *peer.Agent {
	flags := []string{"--webhook-allow-private", "--webhook-allow-http", "--webhook-no-verify"}
	return peer.StartAgent(b, binary, peer.AgentOptions{Name: "n1", Env: []string{peer.DefaultCollector}, Flags: flags})
}

// batchFor encodes an event for each of some topics. The events have no ids, which would take memory too.
func batchFor(events int, topic func(i int) int) []byte {
	body := []byte{'['}
	for i := range events {
		body = fmt.Appendf(body, `{"topic":%q,"data":%q},`, idleTopic(topic(i)), smallPayload[2:])
	}
	return append(body[:len(body)-1], ']')
}

// postAll publishes a batch, all of which must be stored.
func postAll(b *testing.B, a *peer.Agent, batch []byte) {
	if results := a.Request(b, http.MethodPost, "/v1/events", batch); bytes.Contains(results, []byte(`"error"`)) {
		b.Fatalf("publish: %.300s", results)
	}
}

// fillTopics stores an event in each of the topics from one number up to another.
func fillTopics(b *testing.B, a *peer.Agent, from, to int) {
	for ; from < to; from += topicsPerBatch {
		postAll(b, a, batchFor(min(topicsPerBatch, to-from), func(i int) int { return from + i }))
	}
}
