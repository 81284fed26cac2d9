package node

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"time"
)

func printDev(cfg DevConfig, settings Config, login devLogin, nodes []*Node, took time.Duration) {
	out, program := cfg.Out, cmp.Or(cfg.Program, "pushctl")
	first, last := nodes[0].ClientURL(), nodes[len(nodes)-1].ClientURL()
	plural, curl, reach := "", "curl", ""
	if len(nodes) > 1 {
		plural = "s"
	}
	_, _ = fmt.Fprintf(out, "%d node%s, data in a temporary directory (removed on exit)\n", len(nodes), plural)
	if cfg.Auth {
		login.print(out, program)
	} else if settings.auth().Any() {
		_, _ = fmt.Fprint(out, "\nAuthentication is on, because keys are configured. Set PUSHD_TOKEN to a token or an API key, or add --auth to print tokens.\n")
	}
	if settings.auth().Any() {
		curl += ` -H "Authorization: Bearer $PUSHD_TOKEN"`
	}
	_, _ = fmt.Fprintf(out, `
  console    %[1]s/console/
  subscribe  %[3]s -N -H 'Accept: text/event-stream' %[2]s/v1/topics/hello/events
  publish    %[3]s -d 'hi' %[1]s/v1/topics/hello/events
  poll       %[3]s '%[2]s/v1/topics/hello/events?wait=25s'
  or         %[4]s subscribe --server %[2]s hello
             %[4]s publish --server %[1]s hello 'hi'
`, first, last, curl, program)
	for _, n := range nodes[1:] {
		_, _ = fmt.Fprintf(out, "  also       %s\n", n.ClientURL())
	}
	if cfg.servesDemoApp() {
		printDemoApp(out, nodes[0])
	}
	if c := settings.withDefaults(); loopback(c.ClientAddr) && loopback(c.PeerAddr) && loopback(c.GossipAddr) && (c.HealthAddr == "" || loopback(c.HealthAddr)) {
		reach = "; listening on loopback only"
	}
	_, _ = fmt.Fprintf(out, "\nready in %.1f s (Ctrl-C stops%s)\n", took.Seconds(), reach)
}

func printDemoApp(out io.Writer, n *Node) {
	host, port, _ := net.SplitHostPort(n.clients.Addr().String()) // a listener's address has both
	app := demoApp()
	_, _ = fmt.Fprintf(out, `
Pusher demo app

  pusher-js  new Pusher('%[2]s', {wsHost: '%[4]s', wsPort: %[5]s, forceTLS: false, enabledTransports: ['ws', 'wss'], cluster: 'mt1'})
  Laravel    BROADCAST_CONNECTION=pusher
             PUSHER_APP_ID=%[1]s
             PUSHER_APP_KEY=%[2]s
             PUSHER_APP_SECRET=%[3]s
             PUSHER_HOST=%[4]s
             PUSHER_PORT=%[5]s
             PUSHER_SCHEME=http
`, app.ID, app.Key, app.Secret, host, port)
}
