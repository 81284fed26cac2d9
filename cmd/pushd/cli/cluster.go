package cli

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/health"
	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

func clusterCommand() *cli.Command {
	return &cli.Command{
		Name: "cluster", Usage: "show the cluster's health, wait for it, remove nodes",
		Flags: clientFlags(), Action: withClient(0, showHealth),
		Subcommands: []*cli.Command{
			{Name: "status", Usage: "show whether the cluster is healthy, and what is wrong", Flags: clientFlags(), Action: withClient(0, showHealth)},
			membersCommand("members"),
			waitCommand(),
			removeCommand("rm", "remove a node permanently; its replicas move to other nodes first", false),
			removeCommand("force-leave", "remove a failed node permanently", true),
			raftCommand(),
		},
	}
}

func membersCommand(name string) *cli.Command {
	return &cli.Command{Name: name, Usage: "list the cluster's nodes", Flags: clientFlags(), Action: withClient(0, listMembers)}
}

func listMembers(c *cli.Context, cl *client.Client, p *printer) error {
	s, err := cl.Admin().Cluster(c.Context)
	if err != nil {
		return err
	}
	leads, replicas := map[string]int{}, map[string]int{}
	for _, part := range s.Partitions {
		leads[part.Leader]++
		for _, r := range part.Replicas {
			replicas[r.Node]++
		}
	}
	head := []string{"NODE", "STATE", "ROLE", "CLIENTS", "PEERS", "GOSSIP", "LEADS", "REPLICAS", "ZONE", "VERSION"}
	return list(p, map[string]any{"nodes": s.Nodes}, s.Nodes, head, func(n protocol.NodeStatus) []string {
		return []string{n.Name, n.State, n.Role, n.ClientAddr, n.PeerAddr, n.GossipAddr, fmt.Sprint(leads[n.Name]), fmt.Sprint(replicas[n.Name]), orDash(n.Zone), n.Version}
	})
}

// errUnhealthy ends a command whose output says already what is wrong.
var errUnhealthy = errors.New("the cluster is not healthy")

func showHealth(c *cli.Context, cl *client.Client, p *printer) error {
	h, err := settledHealth(c.Context, cl.Admin().Cluster)
	if err != nil {
		return err
	}
	err = p.show(h, h.Describe("\n  "))
	if err == nil && !h.Healthy {
		return errUnhealthy
	}
	return err
}

func waitCommand() *cli.Command {
	return &cli.Command{
		Name: "wait", Usage: "wait until the cluster is healthy",
		Flags: append(clientFlags(),
			&cli.DurationFlag{Name: "timeout", Value: 5 * time.Minute, Usage: "exit with code 7 after this `TIME`"},
			&cli.IntFlag{Name: "nodes", Usage: "also wait until `N` nodes are up"},
		),
		Action: withClient(0, func(c *cli.Context, cl *client.Client, p *printer) error {
			ctx, cancel := withTimeout(c)
			defer cancel()
			tick := time.NewTicker(liveEvery)
			defer tick.Stop()
			copying := newProgress(c.App.ErrWriter, "copied", "events")
			line := copying.line
			defer line.clear()
			end, _ := ctx.Deadline()
			last, most := errTimedOut, uint64(0)
			for {
				s, err := cl.Admin().Cluster(ctx)
				h := health.Of(&s)
				switch {
				case err == nil && h.Healthy && h.NodesUp >= c.Int("nodes"):
					line.clear()
					return p.show(h, h.Summary)
				case err == nil:
					if missing := missingEvents(&s); missing > 0 {
						most = max(most, missing)
						copying.pass(float64(most-missing), float64(most))
					} else {
						line.show("%s; timing out in %v", h.Summary, time.Until(end).Round(time.Second))
					}
					last = fmt.Errorf("%w: %s", errTimedOut, h.Describe("\n  "))
					if want := c.Int("nodes"); h.NodesUp < want {
						last = fmt.Errorf("%w: %d of %d expected nodes up; the cluster is %s", errTimedOut, h.NodesUp, want, h.Describe("\n  "))
					}
				case ctx.Err() == nil:
					last = err
				}
				select {
				case <-ctx.Done():
					return last
				case <-tick.C:
				}
			}
		}),
	}
}

func removeCommand(name, usageText string, force bool) *cli.Command {
	return &cli.Command{
		Name: name, Usage: usageText, ArgsUsage: "NODE", Flags: clientFlags(),
		Action: withClient(1, func(c *cli.Context, cl *client.Client, p *printer) error {
			if !c.Args().Present() {
				return usage.New("missing node name; pushctl cluster members lists the nodes", usage.HelpFor(c))
			}
			return change(c, cl, p, protocol.ClusterChange{Kind: protocol.RemoveNode, Node: c.Args().First(), Force: force})
		}),
	}
}

// change asks for a change and prints what was decided.
func change(c *cli.Context, cl *client.Client, p *printer, what protocol.ClusterChange) error {
	changed, err := cl.Admin().ChangeCluster(c.Context, what)
	if err != nil {
		return err
	}
	if p.format != "table" {
		return p.json(changed)
	}
	_, _ = fmt.Fprintln(c.App.ErrWriter, changed.Detail)
	if len(changed.Partitions) == 0 {
		return nil
	}
	return list(p, changed, changed.Partitions, []string{"PARTITION", "TARGET REPLICAS"}, func(t protocol.PartitionTarget) []string {
		return []string{fmt.Sprint(t.ID), strings.Join(t.Replicas, ", ")}
	})
}
