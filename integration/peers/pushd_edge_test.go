package peers

import (
	"fmt"
	"net/url"
	"slices"
	"testing"

	"github.com/pushd/pushd/integration/internal/ports"
)

// node is a pushd as anybody would run it: one node, every event stored and
// synced before its readers get it. more are additional flags.
func (v build) node(more ...string) peer {
	return peer{name: v.name(), start: func(b *testing.B) *server {
		addr := ports.TempAddr(b)
		args := []string{
			"agent", "--node-name", "n1", "--data-dir", b.TempDir(), "--log-level", "error",
			"--client-addr", addr, "--peer-addr", ports.TempAddr(b), "--gossip-addr", ports.TempAddr(b),
		}
		p := startPinned(b, nil, v.binary, append(args, more...)...)
		scheme := "http://"
		if slices.Contains(more, "--tls-cert-file") {
			scheme = "https://"
		}
		wait(b, "pushd", func() error { return getJSON(scheme+addr+"/readyz", nil) })
		return &server{
			process: p, name: v.name(), addr: addr, kinds: []kind{sse, longPoll, shortPoll, post},
			open: func(k kind, topic int, after string) []byte {
				target := "/v1/events?topic=" + topicName(topic)
				if after != "" {
					target += "&after=" + url.QueryEscape(after)
				}
				switch k {
				case post:
					return appendPost(nil, "/v1/topics/"+topicName(topic)+"/events", appendEvent(nil, topic, 0))
				case sse:
					return []byte("GET " + target + " HTTP/1.1\r\nHost: x\r\nAccept: text/event-stream\r\n\r\n")
				case longPoll:
					return []byte("GET " + target + "&wait=60s HTTP/1.1\r\nHost: x\r\n\r\n")
				case shortPoll:
					return []byte("GET " + target + " HTTP/1.1\r\nHost: x\r\nIf-None-Match: W/\"" + after + "\"\r\n\r\n")
				}
				return upgrade(target, "")
			},
			place: func(head []byte) string { return string(field(head, "Pushd-Cursor: ")) },
			where: func(topic int) (string, error) {
				_, head, err := get("http://"+addr+"/v1/events?after=-1&topic="+topicName(topic), "*/*")
				return head.Get("Pushd-Cursor"), err
			},
			publish: pushdPublishing(addr, ""),
			unkept:  pushdPublishing(addr, `,"ack":"none"`),
		}
	}}
}

// pushdPublishing is by frames of pushd.v1.json with a command for each event.
func pushdPublishing(addr, more string) publishing {
	return publishing{
		addr: addr, open: upgrade("/v1/events", "pushd.v1.json"), opened: headEnd, refused: `"error":`,
		appendAll: func(dst []byte, topics []int, events [][]byte) []byte {
			var commands []byte
			for i, e := range events {
				commands = fmt.Appendf(commands, "{\"id\":1,\"publish\":{\"topic\":%q%s,\"data\":%s}}\n", topicName(topics[i]), more, e)
			}
			return appendFrame(dst, opText, commands[:len(commands)-1])
		},
	}
}
