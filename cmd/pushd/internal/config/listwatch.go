package config

import (
	"log/slog"
	"os"
	"reflect"
	"slices"
	"time"

	"github.com/pushd/pushd/protocol/input"
)

const listFilePeriod = 5 * time.Second // between looks at the files of sources and of Pusher apps' secrets

// listWatcher reloads the sources and the Pusher apps when a file with their secrets changes, as when Kubernetes updates
// a Secret. It does not watch the file of apps itself, because half of that file would disconnect clients permanently.
type listWatcher struct {
	log           *slog.Logger
	sources, apps input.Watcher
}

// poll updates the lists of c, and reports whether they have changed. An invalid file changes nothing.
func (w *listWatcher) poll(c *Node) bool {
	sources := w.reload(&w.sources, c, (*Node).loadSources, c.sources, append([]string{c.sources}, c.sourceSecretFiles...))
	apps := w.reload(&w.apps, c, (*Node).loadPusherApps, c.pusher.file, c.appSecretFiles)
	return sources || apps
}

// reload calls load, which reads the file list, if one of the watched files has changed.
func (w *listWatcher) reload(watcher *input.Watcher, c *Node, load func(*Node) error, list string, watched []string) (changed bool) {
	if list == "" || isStream(list) || slices.ContainsFunc(watched, isStream) {
		return false
	}
	err := watcher.Poll(func() error {
		fresh := *c
		fresh.Problems = nil
		err := load(&fresh)
		if err = fresh.withProblems(err); err != nil {
			return err
		}
		if changed = !reflect.DeepEqual(fresh.Sources, c.Sources) || !reflect.DeepEqual(fresh.PusherApps, c.PusherApps); changed {
			w.log.Info("file reloaded", "path", list)
		}
		*c = fresh
		return nil
	}, watched...)
	if err != nil {
		w.log.Error("file not reloaded; the old contents stay in use until it is valid", "path", list, "err", err)
	}
	return changed
}

// isStream reports whether a path is a pipe or a device, which is read again only at SIGHUP.
func isStream(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.Mode().IsRegular()
}
