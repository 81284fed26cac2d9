package node

import (
	"cmp"
	"fmt"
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
		app := DemoApp()
		_, _ = fmt.Fprintf(out, "  Pusher     id %s, key %s, secret %s; see %s/docs/pusher\n", app.ID, app.Key, app.Secret, first)
	}
	if c := settings.withDefaults(); loopback(c.ClientAddr) && loopback(c.PeerAddr) && loopback(c.GossipAddr) && (c.HealthAddr == "" || loopback(c.HealthAddr)) {
		reach = "; listening on loopback only"
	}
	_, _ = fmt.Fprintf(out, "\nready in %.1f s (Ctrl-C stops%s)\n", took.Seconds(), reach)
}
