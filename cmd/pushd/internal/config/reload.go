package config

import (
	"context"
	"log/slog"
	"os"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/node"
)

// ReloadAtHangup reads the settings again at each SIGHUP, until ctx ends. It
// applies those that a running node can change, and logs the others. Between
// signals, it applies the changes of a [listWatcher].
func ReloadAtHangup(ctx context.Context, c *cli.Context, n *node.Node, old *Node, level *slog.LevelVar, hangup <-chan os.Signal) {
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
		fresh, err := Read(c, old.Version)
		if err == nil {
			err = fresh.Validate()
		}
		if err == nil {
			err = old.CheckReload(&fresh.Config)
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
		now, _ := fresh.Level() // checked above
		level.Set(now.Level())
		fresh.Settings = fresh.Described()
		current = *fresh
		n.Reload(fresh.Config)
		old.Log.Info("settings reloaded", "need_restart", restart)
	}
}
