//go:build ci

package chaos

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/disks"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/oracle"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/retention"
)

const (
	heldDiskMiB    = 500 // the default minimum of free space is a tenth
	largeJobBytes  = 250 << 10
	largeJobTopics = 2
	jobsPerDisk    = heldDiskMiB << 20 / largeJobBytes
)

// heldDisk is a cluster with default settings whose small disks a backlog can fill. Its tests take turns, since the disks
// are in memory.
type heldDisk struct {
	*harness.Process
	nodes      []*harness.Process
	api        *client.Client
	completion oracle.Completion
}

// newHeldDisk starts one node, or three in a long run.
func newHeldDisk(t *testing.T) *heldDisk {
	dirs := []string{disks.Small(t, heldDiskMiB)}
	if harness.LongChaos() {
		dirs = append(dirs, disks.Small(t, heldDiskMiB), disks.Small(t, heldDiskMiB))
	}
	nodes := harness.NewNodes(t, len(dirs), harness.OpenFlags...)
	for i, p := range nodes {
		p.Dir = dirs[i]
		p.Serve()
	}
	nodes[0].WaitWhole(len(nodes))
	return &heldDisk{Process: nodes[0], nodes: nodes, api: harness.NewPatientClient(t, nodes, 0, harness.ReadyWithin)}
}

// offer publishes an event, and returns the code of a refusal for lack of room, or "". It retries other failures.
func (d *heldDisk) offer(topic, id, data string) (refusal protocol.Code) {
	d.T.Helper()
	d.Wait("a publish to "+topic, func() error {
		status, body, err := d.Post(d.T.Context(), topic, data, "Pushd-Event-Id", id, "Content-Type", "application/octet-stream")
		for _, code := range []protocol.Code{protocol.DiskFull, protocol.BacklogFull} {
			if bytes.Contains(body, []byte(code)) {
				refusal = code
				return nil
			}
		}
		if err == nil && status >= 300 {
			err = fmt.Errorf("got %d %s", status, body)
		}
		return err
	})
	return refusal
}

func (d *heldDisk) offerJob(n int) protocol.Code {
	d.T.Helper()
	job := oracle.Payload{Topic: fmt.Sprint("jobs.", n%largeJobTopics), Data: fmt.Sprint(n)}
	refusal := d.offer(job.Topic, job.Data, job.Data+strings.Repeat(" ", largeJobBytes))
	if refusal == "" {
		d.completion.Accepted(job)
	}
	return refusal
}

func largeJob(topic string, data []byte) oracle.Payload {
	number, _, _ := bytes.Cut(data, []byte(" "))
	return oracle.Payload{Topic: topic, Data: string(number)}
}

// fillBacklog publishes jobs for the consumer "mailer" until the disk is too short for more.
func (d *heldDisk) fillBacklog() {
	d.T.Helper()
	d.Put("/v1/consumers/mailer", `{"topics":["jobs.*"]}`)
	for n := 0; ; n++ {
		refusal := d.offerJob(n)
		if refusal == protocol.BacklogFull {
			return
		}
		if refusal != "" || n > jobsPerDisk {
			d.T.Fatalf("job %d: got refusal %q, want backlog_full", n, refusal)
		}
	}
}

// fillRest takes space until every topic is refused.
func (d *heldDisk) fillRest() {
	d.T.Helper()
	d.WaitFor("a full disk", func() bool {
		for _, p := range d.nodes {
			fill(p, heldDiskMiB/20)
		}
		return d.offerOther() == protocol.DiskFull
	})
}

func (d *heldDisk) offerOther() protocol.Code {
	d.T.Helper()
	return d.offer("other", fmt.Sprint(time.Now().UnixNano()), "x")
}

func (d *heldDisk) finishJobs() {
	d.T.Helper()
	d.WaitUpTo(harness.SlowWithin, "every job", func() error {
		for {
			pulled, err := d.api.Pull(d.T.Context(), "mailer", client.PullOptions{Limit: 100})
			if err != nil || len(pulled.Events) == 0 {
				_, err = d.completion.Unfinished(nil)
				return err
			}
			var receipts []string
			for _, e := range pulled.Events {
				receipts = append(receipts, e.Receipt)
			}
			results, err := d.api.Ack(d.T.Context(), "mailer", receipts)
			if err != nil {
				return err
			}
			for i, e := range pulled.Events {
				if results[i] == nil {
					d.completion.Delivered(largeJob(e.Topic, e.Data))
				}
			}
		}
	})
}

// checkTrimmed returns an error unless each topic of jobs has at most so many.
func (d *heldDisk) checkTrimmed(events uint64) error {
	for i := range largeJobTopics {
		if info, err := d.api.Admin().Topic(d.T.Context(), fmt.Sprint("jobs.", i)); err != nil || info.Events > events {
			return fmt.Errorf("got %+v and %v, want at most %d events", info, err, events)
		}
	}
	return nil
}

// wantRoom publishes only after the topics have been trimmed.
func (d *heldDisk) wantRoom(events uint64) {
	d.T.Helper()
	d.Wait("trimmed topics", func() error { return d.checkTrimmed(events) })
	d.WaitFor("an accepted publish", func() bool { return d.offerOther() == "" })
}

func TestAPausedWebhookOnASmallDiskCausesNoRefusal(t *testing.T) {
	d := newHeldDisk(t)
	hook := d.Register(harness.NewReceiver(t, nil), `"topics":["jobs.*"]`)
	d.Change(http.MethodPost, "/v1/webhooks/"+hook.ID+"/pause", "")
	for n := range jobsPerDisk * 3 / 2 {
		if refusal := d.offerJob(n); refusal != "" {
			t.Fatalf("got %s after %d MiB", refusal, n*largeJobBytes>>20)
		}
		if n == jobsPerDisk*3/10 { // beyond the ordinary limits, and the disk is not short yet
			if info, err := d.api.Admin().Topic(t.Context(), "jobs.0"); err != nil || info.FirstOffset != 1 {
				t.Fatalf("got %+v and %v, want every event held", info, err)
			}
		}
	}
}

func TestAFinishedBacklogFreesAFullDisk(t *testing.T) {
	d := newHeldDisk(t)
	d.fillBacklog()
	d.fillRest()
	d.finishJobs()
	d.wantRoom(retention.DefaultBytes / largeJobBytes)

	d.fillRest()
	d.Put("/v1/policies/jobs.*", `{"max_events":10,"when_full":"reject"}`)
	d.wantRoom(10)
}

func TestDeadLettersOfAnAgedBacklogDoNotFillTheDisk(t *testing.T) {
	d := newHeldDisk(t)
	d.fillBacklog()
	d.Put("/v1/policies/jobs.*", `{"max_age":"1s"}`)
	d.WaitUpTo(harness.SlowWithin, "the removal of every job", func() error {
		if refusal := d.offerOther(); refusal != "" {
			t.Fatalf("another topic got %s", refusal)
		}
		return d.checkTrimmed(0)
	})
	listed := map[oracle.Payload]bool{}
	for after := "earliest"; ; {
		page, err := d.api.History(t.Context(), []string{protocol.ConsumerDeadPrefix + "mailer"}, after, 100)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range page.Events {
			listed[largeJob(e.Headers["pushd-dead-topic"], e.Data)] = true
		}
		if after = page.Cursor; page.UpToDate {
			break
		}
	}
	if _, err := d.completion.Unfinished(listed); err != nil {
		t.Error(err)
	}
}
