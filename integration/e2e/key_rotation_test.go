package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

// keysOf asks a node which keys it accepts, the one that it uses first.
func keysOf(p *harness.Process) ([]string, error) {
	s, err := p.Status()
	if err != nil {
		return nil, err
	}
	for _, n := range s.Nodes {
		if n.Name == p.Name {
			return n.ClusterKeys, nil
		}
	}
	return nil, fmt.Errorf("it does not know itself")
}

// publishAtAll publishes at each node in turn until it is told to stop, and
// returns how often, and what was refused.
func publishAtAll(nodes []*harness.Process, stop <-chan struct{}) (count int, refused []error) {
	for {
		for _, p := range nodes {
			select {
			case <-stop:
				return count, refused
			default:
			}
			count++
			status, answer, err := p.Post(context.Background(), fmt.Sprint("t", count%20), "x", "Pushd-Event-Id", fmt.Sprint(count))
			if err != nil || status >= 300 {
				refused = append(refused, fmt.Errorf("%s: %d %s %v", p.Name, status, answer, err))
			}
		}
	}
}

func TestAClusterGoesFromOneKeyToAnotherWithNothingRefused(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	files := []string{filepath.Join(dir, "1"), filepath.Join(dir, "2"), filepath.Join(dir, "3")}
	harness.MustRun(t, "keygen", files[0])
	text, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	nodes := harness.NewNodes(t, 3)
	for i, p := range nodes {
		harness.WriteFile(t, files[i], string(text))
		p.Args = append(p.Args, "--cluster-key-file", files[i])
		p.Serve()
	}
	nodes[2].WaitReplicas(3)
	old, err := keysOf(nodes[0])
	if err != nil || len(old) != 1 {
		t.Fatalf("got keys %v, %v, want one", old, err)
	}
	stop, done := make(chan struct{}), make(chan struct{})
	var count int
	var refused []error
	go func() {
		defer close(done)
		count, refused = publishAtAll(nodes, stop)
	}()
	next := rotate(t, nodes, files, old[0])
	close(stop)
	<-done
	if len(refused) > 0 {
		t.Errorf("%d of %d publishes refused, the first: %v", len(refused), count, refused[0])
	}
	t.Logf("from key %s to %s during %d publishes", old[0], next, count)
	nodes[1].Stop()
	nodes[1].Serve() // all its connections are made anew, with the new key only
	oldFile := filepath.Join(dir, "old")
	harness.WriteFile(t, oldFile, string(text))
	for _, c := range []struct {
		name, want string
		key        []string
	}{
		{"n4", "another cluster key", []string{"--cluster-key-file", oldFile}},
		{"n5", "cluster key", nil},
	} {
		stranger := harness.NewNode(t, c.name, append([]string{"join", nodes[0].Gossip}, c.key...)...)
		stranger.Start()
		stranger.WaitSaid(c.want)
		if err := stranger.Check("/readyz"); err == nil {
			t.Errorf("%s is ready, want it to stay outside", c.name)
		}
	}
}

// rotate goes through the three steps, one node after the other.
func rotate(t *testing.T, nodes []*harness.Process, files []string, old string) (next string) {
	t.Helper()
	next = harness.MustRun(t, "keyring", "add", files[0])
	for _, step := range []struct {
		edit func(file string)
		want []string
	}{
		{func(file string) { harness.MustRun(t, "keyring", "add", file, files[0]) }, []string{old, next}},
		{func(file string) { harness.MustRun(t, "keyring", "use", file, next) }, []string{next, old}},
		{func(file string) { harness.MustRun(t, "keyring", "remove", file, old) }, []string{next}},
	} {
		for i, p := range nodes {
			step.edit(files[i])
			p.Send(syscall.SIGHUP)
			p.Wait(fmt.Sprint("keys ", step.want), func() error {
				if got, err := keysOf(p); err != nil || !slices.Equal(got, step.want) {
					return fmt.Errorf("got %v, %v", got, err)
				}
				return nil
			})
		}
	}
	return next
}
