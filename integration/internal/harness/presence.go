package harness

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

// Attend is present in a topic at one node, and at others if that goes, until the
// end of the test, or until leave.
func (p *Process) Attend(topic, member string, via client.Transport, others ...*Process) (leave func()) {
	p.T.Helper()
	ctx, cancel := context.WithCancel(p.T.Context())
	w := p.Watch(ctx, topic, via, &client.Presence{Member: member}, others...)
	leave = func() {
		cancel()
		<-w.done
	}
	p.T.Cleanup(leave)
	return leave
}

// presenceWatcher is told who is in a topic.
type presenceWatcher struct {
	changes chan protocol.Presence
	done    chan struct{} // closed when it has unsubscribed
}

// Watch subscribes to a topic with presence until ctx ends.
func (p *Process) Watch(ctx context.Context, topic string, via client.Transport, who *client.Presence, others ...*Process) *presenceWatcher {
	p.T.Helper()
	w := &presenceWatcher{changes: make(chan protocol.Presence, 1000), done: make(chan struct{})}
	sub, err := NewTestClient(p.T, append([]*Process{p}, others...), 0).Subscribe(ctx, client.SubscribeOptions{
		Topics: []string{topic}, Transport: via, Presence: who, OnPresence: w.take,
	})
	if err != nil {
		p.T.Fatal(err)
	}
	go func() {
		defer close(w.done)
		defer sub.Close()
		for err == nil {
			_, err = sub.Next(ctx)
		}
	}()
	return w
}

func (w *presenceWatcher) take(change protocol.Presence) {
	select {
	case w.changes <- change:
	default: // nobody reads them
	}
}

// Next waits for the next change.
func (w *presenceWatcher) Next(t testing.TB) protocol.Presence {
	t.Helper()
	select {
	case change := <-w.changes:
		return change
	case <-time.After(ReadyWithin):
		t.Fatal("no change of presence came in time")
		return protocol.Presence{}
	}
}

// WaitWho waits until a node says that exactly these are in a topic, each as
// id@nodes.
func (p *Process) WaitWho(topic string, want ...string) {
	p.T.Helper()
	p.Wait(fmt.Sprintf("%v in %s", want, topic), func() error {
		var list, count protocol.PresenceList
		if err := p.GetJSON("/v1/topics/"+topic+"/presence", &list); err != nil {
			return err
		}
		if err := p.GetJSON("/v1/topics/"+topic+"/presence?count_only=1", &count); err != nil {
			return err
		}
		var got []string
		for _, m := range list.Members {
			got = append(got, m.ID+"@"+strings.Join(m.Nodes, "+"))
		}
		if fmt.Sprint(got) != fmt.Sprint(want) || list.Count != len(want) || count.Count != len(want) {
			return fmt.Errorf("got %v, count %d, alone %d", got, list.Count, count.Count)
		}
		return nil
	})
}

// GoneWithin is the promise for members whose node can't be reached, and for a
// split's members after it is healed.
const GoneWithin = 10 * time.Second

func (p *Process) WaitFor(what string, ok func() bool) {
	p.T.Helper()
	p.Wait(what, func() error {
		if !ok() {
			return fmt.Errorf("not yet")
		}
		return nil
	})
}
