package peer

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/pprof"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/centrifugal/centrifuge"

	"github.com/pushd/pushd/integration/peers/internal/crowd"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// CertVariable and KeyVariable name the files of a child that serves TLS.
const (
	CertVariable  = "PUSHD_PEERS_CERT"
	KeyVariable   = "PUSHD_PEERS_KEY"
	HTTP2Variable = "PUSHD_PEERS_HTTP2" // if it is set, centrifuge also serves HTTP/2
)

// Centrifuge is a server made of centrifuge: JSON, no history unless the
// topic is kept. Like pushd, it takes publishes as commands on a WebSocket, and acknowledges each.
func Centrifuge(env ...string) Peer {
	return Peer{Name: "centrifuge", Start: func(b *testing.B) *crowd.Server {
		p, addrs := proc.StartChild(b, "centrifuge", env...)
		return &crowd.Server{
			Process: p, Name: "centrifuge", Addr: addrs.Clients, Kinds: []crowd.Kind{crowd.SSE},
			Open:    openCentrifuge,
			Hello:   centrifugeHello,
			Welcome: map[crowd.Kind]string{crowd.WebSocket: `"subscribe":`, crowd.SSE: `"connect":`},
			Where: func(topic int) (string, error) {
				body, _, err := rig.Get("http://"+addrs.Clients+"/where?topic="+crowd.TopicName(topic), "*/*")
				return string(body), err
			},
			Publish: centrifugePublishing(addrs.Publish),
		}
	}}
}

func centrifugePublishing(addr string) crowd.Publishing {
	return crowd.Publishing{
		Addr: addr, Open: crowd.Upgrade("/ws", ""), Opened: crowd.HeadEnd, Refused: `"error":`,
		Hello: crowd.AppendFrame(nil, crowd.OpText, []byte(`{"id":1,"connect":{}}`)),
		AppendAll: func(dst []byte, topics []int, events [][]byte) []byte {
			var commands []byte
			for i, e := range events {
				commands = fmt.Appendf(commands, "{\"id\":1,\"publish\":{\"channel\":%q,\"data\":%s}}\n", crowd.TopicName(topics[i]), e)
			}
			return crowd.AppendFrame(dst, crowd.OpText, commands[:len(commands)-1])
		},
	}
}

// openCentrifuge is a request of a reader. SSE's carries its connect command,
// whose data names the topic that the server subscribes it to.
func openCentrifuge(k crowd.Kind, topic int, _ string) []byte {
	if k == crowd.WebSocket {
		return crowd.Upgrade("/ws", "")
	}
	connect := fmt.Sprintf(`{"id":1,"connect":{"data":{"topic":%q}}}`, crowd.TopicName(topic))
	return []byte("GET /sse?cf_connect=" + url.QueryEscape(connect) + " HTTP/1.1\r\nHost: x\r\n\r\n")
}

func centrifugeHello(topic int, after string) []byte {
	from := ""
	if offset, epoch, ok := strings.Cut(after, ","); ok {
		from = fmt.Sprintf(`,"recover":true,"offset":%s,"epoch":%q`, offset, epoch)
	}
	commands := fmt.Sprintf("{\"id\":1,\"connect\":{}}\n{\"id\":2,\"subscribe\":{\"channel\":%q%s}}", crowd.TopicName(topic), from)
	return crowd.AppendFrame(nil, crowd.OpText, []byte(commands))
}

// ServeCentrifuge is the child that [Centrifuge] runs.
func ServeCentrifuge() (proc.ChildAddrs, error) {
	node, err := newCentrifuge()
	if err != nil {
		return proc.ChildAddrs{}, err
	}
	noPings := centrifuge.PingPongConfig{PingInterval: -1}
	mux := http.NewServeMux()
	mux.Handle("/ws", centrifuge.NewWebsocketHandler(node, centrifuge.WebsocketConfig{
		UseWriteBufferPool: true, ReadBufferSize: 512, WriteTimeout: time.Minute, PingPongConfig: noPings,
	}))
	mux.Handle("/sse", centrifuge.NewSSEHandler(node, centrifuge.SSEConfig{PingPongConfig: noPings}))
	mux.Handle("/debug/pprof/heap", pprof.Handler("heap"))
	mux.HandleFunc("/where", func(w http.ResponseWriter, r *http.Request) {
		end, err := node.History(r.FormValue("topic"))
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		_, _ = fmt.Fprintf(w, "%d,%s", end.Offset, end.Epoch)
	})
	clients, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return proc.ChildAddrs{}, err
	}
	server := &http.Server{Handler: mux, ReadHeaderTimeout: time.Minute}
	if cert := os.Getenv(CertVariable); cert != "" {
		if os.Getenv(HTTP2Variable) == "" {
			server.TLSNextProto = map[string]func(*http.Server, *tls.Conn, http.Handler){}
		}
		go func() { _ = server.ServeTLS(clients, cert, os.Getenv(KeyVariable)) }()
	} else {
		go func() { _ = server.Serve(clients) }()
	}
	publishers, err := net.Listen("tcp", "127.0.0.1:0") // never with TLS
	if err != nil {
		return proc.ChildAddrs{}, err
	}
	go func() { _ = (&http.Server{Handler: mux, ReadHeaderTimeout: time.Minute}).Serve(publishers) }()
	return proc.ChildAddrs{Clients: clients.Addr().String(), Publish: publishers.Addr().String()}, nil
}

func newCentrifuge() (*centrifuge.Node, error) {
	node, err := centrifuge.New(centrifuge.Config{LogLevel: centrifuge.LogLevelNone})
	if err != nil {
		return nil, err
	}
	node.OnConnecting(func(_ context.Context, e centrifuge.ConnectEvent) (centrifuge.ConnectReply, error) {
		reply := centrifuge.ConnectReply{Credentials: &centrifuge.Credentials{UserID: "u"}}
		var data struct{ Topic string }
		if json.Unmarshal(e.Data, &data) == nil && data.Topic != "" {
			reply.Subscriptions = map[string]centrifuge.SubscribeOptions{data.Topic: {}}
		}
		return reply, nil
	})
	keptName := crowd.TopicName(crowd.KeptTopic)
	node.OnConnect(func(c *centrifuge.Client) {
		c.OnSubscribe(func(e centrifuge.SubscribeEvent, done centrifuge.SubscribeCallback) {
			kept := e.Channel == keptName
			done(centrifuge.SubscribeReply{Options: centrifuge.SubscribeOptions{EnableRecovery: kept}}, nil)
		})
		// If the library published the event, each delivery would also describe the publisher.
		c.OnPublish(func(e centrifuge.PublishEvent, done centrifuge.PublishCallback) {
			var kept []centrifuge.PublishOption
			if e.Channel == keptName {
				kept = append(kept, centrifuge.WithHistory(1000, time.Hour))
			}
			result, err := node.Publish(e.Channel, e.Data, kept...)
			done(centrifuge.PublishReply{Result: &result}, err)
		})
	})
	return node, node.Run()
}
