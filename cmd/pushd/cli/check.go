package cli

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/input"
)

// Exit codes of checks are those of Nagios plugins, not the command line's own.
const (
	checkOK       = 0
	checkWarning  = 1
	checkCritical = 2
	checkUnknown  = 3
)

func checkCommand() *cli.Command {
	flags := append(clientFlags(), &cli.DurationFlag{Name: "timeout", Value: 10 * time.Second, Usage: "fail the check after this `TIME`"})
	nodeFlags := append(slices.Clip(flags), &cli.StringFlag{
		Name: "health-addr", EnvVars: []string{"PUSHD_HEALTH_ADDR"}, Usage: "`ADDR` of the node's health listener; used unless --server is set",
	})
	return &cli.Command{
		Name: "check", Usage: "check a node or the cluster for Nagios and compatible monitoring",
		Description: "Prints one line. Exit codes: 0 OK, 1 WARNING, 2 CRITICAL, 3 UNKNOWN.",
		Subcommands: []*cli.Command{
			{Name: "cluster", Usage: "check that all nodes are up and every partition has a leader and all replicas", Flags: flags, Action: withClient(0, checkCluster)},
			{Name: "node", Usage: "check that one node is ready to serve clients", Flags: nodeFlags, Before: useHealthAddr, Action: withClient(0, checkNode)},
		},
	}
}

// useHealthAddr directs the check to the health listener, which works whatever the client port requires.
// A flag takes precedence over a variable; between two of a kind, the server does.
func useHealthAddr(c *cli.Context) error {
	addr := input.Trim(c.String("health-addr"))
	fromFlag := func(name, variable string) bool { return c.IsSet(name) && c.String(name) != os.Getenv(variable) }
	if addr == "" || fromFlag("server", "PUSHD_SERVER") || os.Getenv("PUSHD_SERVER") != "" && !fromFlag("health-addr", "PUSHD_HEALTH_ADDR") {
		return nil
	}
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return usage.New(fmt.Sprintf("--health-addr: %q is not HOST:PORT, such as 127.0.0.1:7343", addr), usage.HelpFor(c))
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1"
	}
	return c.Set("server", "http://"+net.JoinHostPort(host, port))
}

func checkCluster(c *cli.Context, cl *client.Client, p *printer) error {
	ctx, cancel := withTimeout(c)
	defer cancel()
	h, err := settledHealth(ctx, cl.Admin().Cluster)
	if err != nil {
		return checked(p, checkUnknown, "CLUSTER", err.Error(), "")
	}
	code := checkOK
	switch {
	case h.Critical:
		code = checkCritical
	case !h.Healthy:
		code = checkWarning
	}
	figures := fmt.Sprintf("nodes=%d;;;0;%d led=%d;;;0;%d under_replicated=%d", h.NodesUp, h.Nodes, h.PartitionsLed, h.Partitions, h.UnderReplicated)
	return checked(p, code, "CLUSTER", h.Describe("; "), figures)
}

func checkNode(c *cli.Context, cl *client.Client, p *printer) error {
	ctx, cancel := withTimeout(c)
	defer cancel()
	began := time.Now()
	if err := cl.Admin().CheckReady(ctx); err != nil {
		return checked(p, checkCritical, "NODE", err.Error(), "")
	}
	return checked(p, checkOK, "NODE", "ready", fmt.Sprintf("time=%.6fs", time.Since(began).Seconds()))
}

// checked prints a check's line and gives its exit code.
func checked(p *printer, code int, what, text, figures string) error {
	word := []string{"OK", "WARNING", "CRITICAL", "UNKNOWN"}[code]
	line := "PUSHD " + what + " " + word + " - " + strings.ReplaceAll(text, "\n", " ")
	if figures != "" {
		line += " | " + figures
	}
	err := p.show(map[string]any{"status": word, "code": code, "detail": text, "figures": figures}, line)
	if err == nil && code != checkOK {
		err = &alreadyReported{code}
	}
	return err
}
