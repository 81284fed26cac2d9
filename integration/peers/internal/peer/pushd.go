package peer

import (
	"fmt"
	"net/url"
	"slices"
	"testing"

	"github.com/pushd/pushd/integration/internal/ports"
	"github.com/pushd/pushd/integration/peers/internal/crowd"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// Pushd is a build as anybody would run it: one node, every event stored and
// synced before its readers get it. more are additional flags.
func Pushd(v rig.Build, more ...string) Peer {
	return Peer{Name: v.Name(), Start: func(b *testing.B) *crowd.Server {
		addr := ports.TempAddr(b)
		args := []string{
			"agent", "--node-name", "n1", "--data-dir", b.TempDir(), "--log-level", "error",
			"--client-addr", addr, "--peer-addr", ports.TempAddr(b), "--gossip-addr", ports.TempAddr(b),
		}
		p := proc.StartPinned(b, nil, v.Binary, append(args, more...)...)
		scheme := "http://"
		if slices.Contains(more, "--tls-cert-file") {
			scheme = "https://"
		}
		rig.Wait(b, "pushd", func() error { return rig.GetJSON(scheme+addr+"/readyz", nil) })
		return &crowd.Server{
			Process: p, Name: v.Name(), Addr: addr, Kinds: []crowd.Kind{crowd.SSE, crowd.LongPoll, crowd.ShortPoll, crowd.Post},
			Open: func(k crowd.Kind, topic int, after string) []byte {
				target := "/v1/events?topic=" + crowd.TopicName(topic)
				if after != "" {
					target += "&after=" + url.QueryEscape(after)
				}
				switch k {
				case crowd.Post:
					return crowd.AppendPost(nil, "/v1/topics/"+crowd.TopicName(topic)+"/events", crowd.AppendEvent(nil, topic, 0))
				case crowd.SSE:
					return []byte("GET " + target + " HTTP/1.1\r\nHost: x\r\nAccept: text/event-stream\r\n\r\n")
				case crowd.LongPoll:
					return []byte("GET " + target + "&wait=60s HTTP/1.1\r\nHost: x\r\n\r\n")
				case crowd.ShortPoll:
					return []byte("GET " + target + " HTTP/1.1\r\nHost: x\r\nIf-None-Match: W/\"" + after + "\"\r\n\r\n")
				}
				return crowd.Upgrade(target, "")
			},
			Place: func(head []byte) string { return string(crowd.HeaderField(head, "Pushd-Cursor: ")) },
			Where: func(topic int) (string, error) {
				_, head, err := rig.Get("http://"+addr+"/v1/events?after=-1&topic="+crowd.TopicName(topic), "*/*")
				return head.Get("Pushd-Cursor"), err
			},
			Publish: pushdPublishing(addr, ""),
			Unkept:  pushdPublishing(addr, `,"ack":"none"`),
		}
	}}
}

// pushdPublishing is by frames of pushd.v1.json with a command for each event.
func pushdPublishing(addr, more string) crowd.Publishing {
	return crowd.Publishing{
		Addr: addr, Open: crowd.Upgrade("/v1/events", "pushd.v1.json"), Opened: crowd.HeadEnd, Refused: `"error":`,
		AppendAll: func(dst []byte, topics []int, events [][]byte) []byte {
			var commands []byte
			for i, e := range events {
				commands = fmt.Appendf(commands, "{\"id\":1,\"publish\":{\"topic\":%q%s,\"data\":%s}}\n", crowd.TopicName(topics[i]), more, e)
			}
			return crowd.AppendFrame(dst, crowd.OpText, commands[:len(commands)-1])
		},
	}
}

// EdgeServer describes how to publish on one node and subscribe on another.
func EdgeServer(in, out *Agent) *crowd.Server {
	return &crowd.Server{
		Process: out.Process, Name: rig.PushdName, Addr: out.Addr, Publish: pushdPublishing(in.Addr, ""),
		Open: func(_ crowd.Kind, topic int, _ string) []byte {
			return crowd.Upgrade("/v1/events?topic="+crowd.TopicName(topic), "")
		},
	}
}
