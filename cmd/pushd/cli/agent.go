package cli

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"runtime/debug"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/node"
	"github.com/pushd/pushd/protocol/input"
)

func agentCommand() *cli.Command {
	return &cli.Command{
		Name: "agent", Usage: "run a node",
		UsageText: "pushctl agent [flags]\npushctl agent join ADDR… [flags]",
		Description: "Data is stored in --data-dir. Restart a node with the same command line to rejoin its cluster.\n" +
			"SIGTERM drains the node; it stays a member. A second signal exits immediately.",
		Flags:  nodeFlags(),
		Action: runAgent,
		Subcommands: []*cli.Command{{
			Name: "join", Usage: "run a node that joins a cluster through the gossip addresses (host:port) of its members",
			ArgsUsage: "ADDR…", Flags: nodeFlags(), Action: runAgent,
		}, leaveCommand()},
	}
}

func runAgent(c *cli.Context) error {
	if c.Command.Name == "agent" && c.Args().Present() {
		return &usage{fmt.Sprintf("agent takes no argument such as %q; to join a cluster: pushctl agent join ADDR", c.Args().First()), "pushctl agent --help"}
	}
	cfg, err := readConfig(c)
	if err != nil {
		return err
	}
	if c.Args().Present() {
		if from := cfg.origins["join"]; from != "--join" && from != "PUSHD_JOIN" {
			cfg.Join = nil // the arguments replace the file's
		}
		cfg.Join = append(cfg.Join, input.List(c.Args().Slice()...)...)
	}
	if c.Command.Name == "join" && len(cfg.Join) == 0 {
		return &usage{"specify at least one member's gossip address, such as 10.0.0.1:7342", "pushctl agent join --help"}
	}
	if err := cfg.loadLists(); err != nil {
		return err
	}
	level, err := cfg.level()
	if err != nil {
		return err
	}
	cfg.Log, cfg.Settings = newLog(c.App.ErrWriter, level), cfg.described()
	cfg.logWarnings(cfg.Log)
	applyMemoryLimit(os.DirFS("/"))
	warnOfLowMemory(cfg.Log, cfg.Role, debug.SetMemoryLimit(-1))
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
		reloads.Go(func() { reloadAtHangup(ctx, c, n, cfg, level, hangup) })
	})
}

// newLog writes text for people and JSON for machines.
func newLog(w io.Writer, level slog.Leveler) *slog.Logger {
	options := &slog.HandlerOptions{Level: level}
	if info, err := os.Stderr.Stat(); err == nil && info.Mode()&os.ModeCharDevice != 0 {
		return slog.New(slog.NewTextHandler(w, options))
	}
	return slog.New(slog.NewJSONHandler(w, options))
}

// level is the log level of the settings, which can be changed later.
func (c *config) level() (*slog.LevelVar, error) {
	level := new(slog.LevelVar)
	if c.LogLevel == "" {
		return level, nil
	}
	if err := level.UnmarshalText([]byte(strings.Replace(strings.ToLower(c.LogLevel), "warning", "warn", 1))); err != nil {
		return nil, &usage{fmt.Sprintf("--log-level: %q is not debug, info, warn or error", c.LogLevel), "pushctl agent --help"}
	}
	return level, nil
}

// reloadAtHangup reads the settings again at each SIGHUP, until ctx ends. It
// applies those that a running node can change, and logs the others. Between
// signals, it applies the changes of a [listWatcher].
func reloadAtHangup(ctx context.Context, c *cli.Context, n *node.Node, old *config, level *slog.LevelVar, hangup <-chan os.Signal) {
	current, lists := *old, listWatcher{log: old.Log}
	tick := time.NewTicker(listFilePeriod)
	defer tick.Stop()
	for {
		if lists.poll(&current) {
			n.Reload(current.Config)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			continue
		case <-hangup:
		}
		fresh, err := readConfig(c)
		if err == nil {
			err = fresh.check()
			fresh.logWarnings(old.Log)
		}
		if err != nil {
			old.Log.Error("settings not reloaded; the old ones stay in use", "err", err)
			continue
		}
		var restart []string
		for _, s := range settings() {
			if s.name != "join" && !s.reloaded && s.text(fresh) != s.text(old) {
				restart = append(restart, s.name)
			}
		}
		now, _ := fresh.level() // checked above
		level.Set(now.Level())
		fresh.Settings = fresh.described()
		current = *fresh
		n.Reload(fresh.Config)
		old.Log.Info("settings reloaded", "need_restart", restart)
	}
}
