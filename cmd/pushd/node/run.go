package node

import (
	"context"
	"errors"
	"net"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/pushd/pushd/cluster"
	"github.com/pushd/pushd/cmd/pushd/internal/control"
)

// Run runs a node until ctx ends or the node can't go on, and then drains it.
// Another SIGTERM or interrupt during the drain ends the process at once.
func Run(ctx context.Context, cfg Config, ready func(*Node)) error {
	n, err := Start(ctx, cfg)
	if err != nil {
		return err
	}
	data := n.watchData()
	defer data.stop()
	intact := data.intact
	n.log.Info("node started", "node", n.cfg.NodeName, "clients", n.ClientURL(), "gossip", n.GossipAddr(), "data", n.cfg.DataDir)
	if n.dir.Current().ClusterID == "" && n.founds() {
		n.log.Info("this node has no data yet; it is not ready until it has waited for a cluster that may know it, and then bootstraps a new one", "wait", n.cfg.FoundAfter.String())
	}
	if err = n.waitReady(ctx); err == nil {
		n.log.Info("node is ready", "node", n.cfg.NodeName)
		n.notifySystemd("READY=1")
		if ready != nil {
			ready(n)
		}
		select {
		case <-ctx.Done():
		case err = <-n.fatal:
		}
	}
	if errors.Is(err, control.ErrRemoved) {
		data.stop() // the data may be moved away now
		intact = context.Background()
		if err = nil; n.started.Load() {
			n.log.Info("this node has left its cluster permanently; to rejoin, move that directory away", "data", n.cfg.DataDir)
		} else { // it was removed, or came back with an empty disk, while this data was away
			err = n.dir.MayNotReturn()
		}
	}
	if ctx.Err() != nil {
		err = nil
	}
	stopNow := endAtSecondSignal()
	defer stopNow()
	drain, cancel := context.WithTimeout(intact, n.reloadable().DrainTimeout)
	defer cancel()
	_, second := errors.AsType[*cluster.SecondCluster](err)
	if second || errors.Is(err, ErrDisk) || errors.Is(err, cluster.ErrTwice) {
		// Nothing more is served from a disk that failed, or is acknowledged where nobody will look for it; and a copy
		// must not say goodbye in the name of the node that it was copied from.
		cancel()
	}
	n.notifySystemd("STOPPING=1")
	n.stopOrAbandon(drain)
	if failure := n.health.failure.Load(); err == nil && failure != nil && errors.Is(*failure, ErrDisk) {
		err = *failure // during the drain, or together with a signal
	}
	return data.explain(err)
}

// stopOrAbandon is Stop, but gives up soon after ctx has ended. A goroutine may be stuck on a failed disk for ever, and
// the process has to exit so that its supervisor restarts it. That is safe: it is what a crash does.
func (n *Node) stopOrAbandon(ctx context.Context) {
	if !runOrAbandon(ctx.Done(), func() { n.Stop(ctx) }) {
		n.log.Warn("exiting although parts of the node have not stopped", "waited", stopGrace.String())
	}
}

// runOrAbandon runs work and reports whether it has finished. Once overdue is closed, it waits for stopGrace at most.
func runOrAbandon(overdue <-chan struct{}, work func()) (finished bool) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		work()
	}()
	select {
	case <-done:
		return true
	case <-overdue:
	}
	select {
	case <-done:
		return true
	case <-time.After(stopGrace):
		return false
	}
}

// waitReady waits until the node is ready.
func (n *Node) waitReady(ctx context.Context) error {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for n.ready() != nil {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case err := <-n.fatal:
			return err
		case <-tick.C:
		}
	}
	return nil
}

func endAtSecondSignal() (stop func()) {
	again := make(chan os.Signal, 1)
	signal.Notify(again, syscall.SIGTERM, os.Interrupt)
	done := make(chan struct{})
	go func() {
		select {
		case <-again:
			os.Exit(1)
		case <-done:
		}
	}()
	return func() {
		signal.Stop(again)
		close(done)
	}
}

// notifySystemd tells the service manager about the node's state, as sd_notify(3)
// describes it. Without one, it does nothing.
func (n *Node) notifySystemd(state string) {
	path := os.Getenv("NOTIFY_SOCKET")
	if path == "" {
		return
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path, Net: "unixgram"})
	if err == nil {
		_, err = conn.Write([]byte(state))
		_ = conn.Close()
	}
	if err != nil {
		n.log.Warn("systemd not notified", "state", state, "err", err)
	}
}
