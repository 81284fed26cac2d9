package cli

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"syscall"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/config"
	"github.com/pushd/pushd/cmd/pushd/internal/logqueue"
	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/cmd/pushd/node"
)

func agentCommand() *cli.Command {
	return &cli.Command{
		Name: "agent", Usage: "run a node",
		UsageText: "pushctl agent [flags]\npushctl agent join ADDR… [flags]",
		Description: "Data is stored in --data-dir. Restart a node with the same command line to rejoin its cluster.\n" +
			"SIGTERM drains the node; it stays a member. A second signal exits immediately.",
		Flags:  config.Flags(),
		Action: withQueuedOutput(runAgent),
		Subcommands: []*cli.Command{{
			Name: "join", Usage: "run a node that joins a cluster through the gossip addresses (host:port) of its members",
			ArgsUsage: "ADDR…", Flags: config.Flags(), Action: withQueuedOutput(runAgent),
		}, leaveCommand()},
	}
}

func runAgent(c *cli.Context, talk *logqueue.Queue) error {
	if c.Command.Name == "agent" && c.Args().Present() {
		return usage.New(fmt.Sprintf("agent takes no argument such as %q; to join a cluster: pushctl agent join ADDR", c.Args().First()), "pushctl agent --help")
	}
	cfg, err := config.Read(c, version())
	if err != nil {
		return err
	}
	if c.Args().Present() {
		cfg.AddJoinArguments(c.Args().Slice())
	}
	if c.Command.Name == "join" && len(cfg.Join) == 0 {
		return usage.New("specify at least one member's gossip address, such as 10.0.0.1:7342", "pushctl agent join --help")
	}
	if err := cfg.Validate(); err != nil {
		return err
	}
	level, err := cfg.Level()
	if err != nil {
		return err
	}
	cfg.Log, cfg.Settings = talk.Logger(level), cfg.Described()
	config.ApplyMemoryLimit(os.DirFS("/"))
	ctx, cancel := context.WithCancel(c.Context)
	var small sync.WaitGroup
	small.Go(func() { keepSmall(ctx) })
	defer small.Wait()
	defer cancel()
	hangup := make(chan os.Signal, 1) // from now on, since SIGHUP would end the process
	signal.Notify(hangup, syscall.SIGHUP)
	defer signal.Stop(hangup)
	var reloads sync.WaitGroup
	defer reloads.Wait()
	defer cancel()
	return node.Run(ctx, cfg.Config, func(n *node.Node) {
		reloads.Go(func() { config.ReloadAtHangup(ctx, c, n, cfg, level, hangup) })
	})
}
