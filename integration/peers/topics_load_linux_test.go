package peers

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"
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

func startForTopics(b *testing.B, binary string) *agent {
	flags := []string{"--webhook-allow-private", "--webhook-allow-http", "--webhook-no-verify"}
	return startAgent(b, binary, agentOptions{name: "n1", env: []string{defaultCollector}, flags: flags})
}

// batchFor encodes an event for each of some topics. The events have no ids, which would take memory too.
func batchFor(events int, topic func(i int) int) []byte {
	body := []byte{'['}
	for i := range events {
		body = fmt.Appendf(body, `{"topic":%q,"data":%q},`, idleTopic(topic(i)), smallPayload[2:])
	}
	return append(body[:len(body)-1], ']')
}

// request returns the body of a successful response. It has no timeout, since some builds take seconds for a list.
func (a *agent) request(b *testing.B, method, path string, body []byte) []byte {
	req, err := http.NewRequestWithContext(b.Context(), method, "http://"+a.addr+path, bytes.NewReader(body))
	must(b, err)
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	must(b, err)
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		b.Fatalf("%s %s: %s, %v: %.300s", method, path, resp.Status, err, text)
	}
	return text
}

// post publishes a batch, all of which must be stored.
func (a *agent) post(b *testing.B, batch []byte) {
	if results := a.request(b, http.MethodPost, "/v1/events", batch); bytes.Contains(results, []byte(`"error"`)) {
		b.Fatalf("publish: %.300s", results)
	}
}

// fillTopics stores an event in each of the topics from one number up to another.
func (a *agent) fillTopics(b *testing.B, from, to int) {
	for ; from < to; from += topicsPerBatch {
		a.post(b, batchFor(min(topicsPerBatch, to-from), func(i int) int { return from + i }))
	}
}

// awaitIdle waits until a process has used less than 2% of a core for a second.
func (p *process) awaitIdle(b *testing.B) {
	for p.percentOfCore(b, func() { <-time.After(time.Second) }) >= 2 {
	}
}

// peakDuring returns the most anonymous memory, in MiB, that a process has while f runs.
func (p *process) peakDuring(b *testing.B, f func()) (peak float64) {
	done, sampled := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(sampled)
		for {
			peak = max(peak, p.statusMiB(b, "RssAnon"))
			select {
			case <-done:
				return
			case <-time.After(20 * time.Millisecond):
			}
		}
	}()
	defer func() {
		close(done)
		<-sampled
	}()
	f()
	return
}

// restartGently stops a node as planned and starts it again. It does not wait until the node is ready.
func (a *agent) restartGently(b *testing.B) {
	must(b, a.cmd.Process.Signal(syscall.SIGTERM))
	must(b, a.cmd.Wait())
	a.restart(b)
}

// awaitRecovery waits until a node is ready, and has done what follows a start.
func (a *agent) awaitRecovery(b *testing.B) {
	a.awaitIdle(b)
	wait(b, "a restarted node", func() error { return getJSON("http://"+a.health+"/readyz", nil) })
	a.awaitIdle(b)
}
