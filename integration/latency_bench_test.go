package integration

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"
)

const distantRoundTrip = 80 * time.Millisecond

// BenchmarkPublishFromADistantPage publishes from Chromium to three nodes with authentication, at another origin that is 80 ms away.
// It reports medians in milliseconds, and fails if one exceeds the measured round trip by more than 15 ms.
func BenchmarkPublishFromADistantPage(b *testing.B) {
	key := filepath.Join(b.TempDir(), "auth.key")
	if err := os.WriteFile(key, []byte(clientsSecret), 0o600); err != nil {
		b.Fatal(err)
	}
	nodes := newNodes(b, 3, "--auth-hs256-key-file", key)
	for _, p := range nodes {
		p.token = clientsToken("admin", "", 0)
		p.serve()
	}
	nodes[0].waitReplicas(3)
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "<!doctype html>ready") }))
	defer site.Close()
	tab := startBrowser(b).openPage(b, site.URL)
	if err := tab.waitFor("ready"); err != nil {
		b.Fatal(err)
	}
	script := fmt.Sprintf(distantPage, "http://"+startDelayingProxy(b, nodes[0].client), nodes[0].token)
	var roundTrip, ephemeral, stored, request float64
	for b.Loop() {
		got, err := tab.evaluate(script)
		if err == nil {
			_, err = fmt.Sscan(got, &roundTrip, &ephemeral, &stored, &request)
		}
		if err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(roundTrip, "ms/round-trip")
	for name, took := range map[string]float64{"ephemeral": ephemeral, "stored": stored, "stored-without-socket": request} {
		b.ReportMetric(took, "ms/"+name)
		if took > roundTrip+15 {
			b.Errorf("%s: got %.1f ms, want at most 15 ms more than the round trip of %.1f ms", name, took, roundTrip)
		}
	}
}

const distantPage = `(async (url, token) => {
  const { Client } = await import(url + "/pushd.js"), sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
  const median = (list) => list.sort((a, b) => a - b)[list.length >> 1];
  const timed = async (work) => {
    const took = [];
    for (let i = 0; i < 30; i++) {
      const start = performance.now();
      await work(i);
      took.push(performance.now() - start);
    }
    return median(took);
  };
  const socket = new WebSocket(url.replace("http", "ws") + "/v1/events", ["pushd.v1.json", "base64url.bearer.pushd." + btoa(token).replace(/=+$/, "")]);
  await new Promise((resolve) => { socket.onopen = resolve; });
  const roundTrip = await timed((id) => new Promise((resolve) => { socket.onmessage = resolve; socket.send(JSON.stringify({ id, ping: {} })); }));
  socket.close();
  const [publisher, subscriber, alone] = [1, 2, 3].map(() => new Client({ url, token })), delays = [];
  publisher.subscribe("other", { onEvent() {} });
  subscriber.subscribe("pointers", { onEvent: (event) => delays.push(performance.now() - event.data.at) });
  while (publisher.state !== "open" || subscriber.state !== "open") await sleep(10);
  for (let i = 0; i < 60; i++, await sleep(16)) publisher.publish("pointers", { at: performance.now() }, { ack: "none" });
  while (delays.length < 60) await sleep(10);
  const result = [roundTrip, median(delays), await timed((i) => publisher.publish("cards", { i })), await timed((i) => alone.publish("cards", { i }))];
  publisher.close();
  subscriber.close();
  return result.join(" ");
})(%q, %q)`

// startDelayingProxy forwards TCP connections to target, with half of the round trip in each direction. It returns its address.
func startDelayingProxy(b *testing.B, target string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", target)
			if err != nil {
				_ = near.Close()
				continue
			}
			go copyDelayed(near, far)
			go copyDelayed(far, near)
		}
	}()
	return listener.Addr().String()
}

// copyDelayed closes to when from has ended.
func copyDelayed(to, from net.Conn) {
	type packet struct {
		due  time.Time
		data []byte
	}
	inFlight := make(chan packet, 1024)
	go func() {
		defer to.Close()
		for p := range inFlight {
			time.Sleep(time.Until(p.due))
			_, _ = to.Write(p.data) // the other direction notices a closed connection
		}
	}()
	defer close(inFlight)
	for {
		data := make([]byte, 16<<10)
		n, err := from.Read(data)
		inFlight <- packet{time.Now().Add(distantRoundTrip / 2), data[:n]}
		if err != nil {
			return
		}
	}
}
