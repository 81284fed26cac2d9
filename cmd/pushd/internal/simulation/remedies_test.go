package simulation

import (
	"context"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/raftstore"
	"github.com/pushd/pushd/raftstore/disk"
)

const (
	backlogJobs = 300

	// Free space, with a minimum of 100 MiB.
	ampleMiB, shortMiB, fullMiB = 1000, 180, 90
)

// sizedDisk reports a chosen amount of free space.
type sizedDisk struct {
	disk.FS
	freeMiB *atomic.Int64
}

func (d sizedDisk) Space(string) (free, total int64, err error) {
	return d.freeMiB.Load() << 20, 1 << 40, nil
}

// backlogged is a cluster whose consumer "mailer" has a backlog in the topic "jobs".
type backlogged struct {
	*sim
	client  *client.Client
	freeMiB atomic.Int64
}

func inBacklogged(t *testing.T, test func(*backlogged)) {
	inSim(t, func(t *testing.T, s *sim) {
		b := &backlogged{sim: s}
		b.freeMiB.Store(ampleMiB)
		s.adjust = func(c *Config) {
			store := c.Machine.Store
			c.MinFreeMiB, c.Machine.Store = 100, func(o *raftstore.Options) {
				store(o)
				o.FS = sizedDisk{o.FS, &b.freeMiB}
			}
		}
		s.found()
		dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return s.net.Dial(ctx, witnessHost, addr) }
		var err error
		if b.client, err = client.New(client.Options{Servers: []string{s.node(1).ClientURL()}, Dial: dial}); err != nil {
			t.Fatal(err)
		}
		defer b.client.Close()
		b.wantResponse(http.MethodPut, "/v1/consumers/mailer", `{"topics":["jobs"]}`, "active")
		s.fillTopic("jobs", backlogJobs)
		test(b)
	})
}

func (b *backlogged) setFree(mib int64) {
	b.freeMiB.Store(mib)
	time.Sleep(5 * time.Second)
}

func (b *backlogged) wantResponse(method, path, body, part string) {
	b.Helper()
	if status, got := b.requestAt(1, method, path, body); !strings.Contains(string(got), part) {
		b.Errorf("%s %s: got %d %s, want %q", method, path, status, got, part)
	}
}

func (b *backlogged) wantPublish(part string) {
	b.Helper()
	b.wantResponse(http.MethodPost, "/v1/topics/jobs/events", "1", part)
}

// wantJobs runs a worker until it is idle.
func (b *backlogged) wantJobs(want int) {
	b.Helper()
	offsets := map[uint64]bool{}
	for {
		pulled, err := b.client.Pull(b.Context(), "mailer", client.PullOptions{Limit: 100, Wait: 5 * time.Second})
		if err != nil {
			b.Fatal(err)
		}
		if len(pulled.Events)+len(pulled.Gaps) == 0 {
			break
		}
		for _, e := range pulled.Events {
			offsets[e.Offset] = true
			if _, err := b.client.Ack(b.Context(), "mailer", []string{e.Receipt}); err != nil {
				b.Fatal(err)
			}
		}
	}
	if len(offsets) != want {
		b.Errorf("got %d jobs, want %d", len(offsets), want)
	}
}

func TestAddingWorkersOnAShortDiskLosesNoJob(t *testing.T) {
	inBacklogged(t, func(b *backlogged) {
		b.putPolicy(protocol.Policy{Pattern: "jobs", MaxEvents: 10, WhenFull: protocol.WhenFullReject})
		b.setFree(shortMiB)
		b.wantPublish("retry when its workers have caught up")
		b.wantResponse(http.MethodGet, "/v1/consumers/mailer", "", `disk space is low; add workers or disk space"`)
		b.wantJobs(backlogJobs)
		b.wantPublish(`"offset":301`)
	})
}

func TestAddingSpaceOrDeletingOtherEventsOnAFullDiskLosesNoJob(t *testing.T) {
	inBacklogged(t, func(b *backlogged) {
		b.fillTopic("logs", 10)
		b.setFree(fullMiB)
		b.wantPublish("add disk space")
		b.wantResponse(http.MethodGet, "/v1/cluster", "", "delete unneeded events")
		b.putPolicy(protocol.Policy{Pattern: "logs", MaxEvents: 1})
		time.Sleep(time.Second) // followers apply it
		b.wantResponse(http.MethodGet, "/v1/topics/logs", "", `"events":1,`)
		if err := b.client.Admin().DeleteTopic(b.Context(), "logs"); err != nil {
			b.Error(err)
		}
		b.setFree(ampleMiB)
		b.wantPublish(`"offset":301`)
		b.wantJobs(backlogJobs + 1)
	})
}

func TestWorkersOnAFullDiskGetEveryJobAndShrinkItsTopic(t *testing.T) {
	inBacklogged(t, func(b *backlogged) {
		b.setFree(fullMiB)
		b.wantPublish("let workers finish their backlog")
		b.putPolicy(protocol.Policy{Pattern: "jobs", MaxEvents: 10, WhenFull: protocol.WhenFullReject})
		b.wantJobs(backlogJobs)
		b.wantResponse(http.MethodGet, "/v1/topics/jobs", "", `"events":10,`)
	})
}

func TestRedeliveringAnExpiredBacklogLosesNoJob(t *testing.T) {
	inBacklogged(t, func(b *backlogged) {
		b.putPolicy(protocol.Policy{Pattern: "jobs", MaxAge: "5s"})
		time.Sleep(20 * time.Second)
		b.wantResponse(http.MethodGet, "/v1/topics/jobs", "", `"events":0,`)
		if _, err := b.client.Admin().RedeliverConsumer(b.Context(), "mailer", ""); err != nil {
			b.Fatal(err)
		}
		b.wantJobs(backlogJobs)
	})
}
