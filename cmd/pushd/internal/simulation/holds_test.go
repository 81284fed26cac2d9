package simulation

import (
	"bytes"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/witness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/retention"
)

const (
	webhookAge  = 72 * time.Hour // the default max_age
	heldEvents  = 120            // of a backlog without a burst
	heldTopics  = 6
	trimsWithin = 2 * time.Second // retention has removed what it is going to
	savesWithin = time.Second     // a leader has replicated a webhook's progress, which waits for up to 250 ms
)

// heldHistory gives webhooks and consumers a backlog, on simulated nodes or on processes.
type heldHistory struct {
	*testing.T
	api     *client.Client
	holders []*witness.Holder
	elapsed time.Duration // how far the clocks have jumped

	// restart kills all nodes, and starts them with their clocks ahead. Without their data, they found a new cluster.
	restart func(ahead time.Duration, keepData bool)
}

// holderSets has the patterns of holders, by their kinds. A holder of ** is alone, since it would cover for another.
var holderSets = map[string]map[string]string{
	"own topics":      {"webhook": "owed.webhook.*", "consumer": "owed.consumer.*"},
	"webhook of all":  {"webhook": "**"},
	"consumer of all": {"consumer": "**"},
}

func (h *heldHistory) must(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

// begin creates the holders, whose endpoint and workers are down except during wantFinished.
func (h *heldHistory) begin(o client.Options, patterns map[string]string, listen func() (net.Listener, error)) {
	var err error
	h.api, err = client.New(o)
	h.must(err)
	h.Cleanup(h.api.Close)
	for kind, pattern := range patterns {
		holder := &witness.Holder{Client: h.api, Name: kind, Pattern: pattern}
		if kind == "webhook" {
			holder.Endpoint, err = listen()
			h.must(err)
		}
		h.Cleanup(holder.Close)
		h.must(holder.Create(h.Context()))
		h.holders = append(h.holders, holder)
	}
}

func (h *heldHistory) publish(events, topics int) {
	h.Helper()
	for _, holder := range h.holders {
		h.must(holder.Publish(h.Context(), events, topics))
	}
}

func (h *heldHistory) stopFor(d time.Duration) {
	h.elapsed += d
	h.restart(h.elapsed, true)
}

func (h *heldHistory) split() {
	h.Helper()
	for began := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		_, refusal := h.api.Admin().Split(h.Context(), protocol.SplitRequest{Partitions: 2})
		status, err := h.api.Admin().Cluster(h.Context())
		if err == nil && len(status.Partitions) == 2 && !status.Splitting {
			return
		}
		if time.Since(began) > 2*time.Minute {
			h.Fatalf("the split did not finish: %v, %v", refusal, err)
		}
	}
}

// restoreAfter takes a backup, and restores it into a new cluster once it has an age.
func (h *heldHistory) restoreAfter(age time.Duration) {
	h.Helper()
	var backup bytes.Buffer
	_, err := h.api.Admin().Backup(h.Context(), &backup, client.BackupOptions{Consumers: true, Webhooks: true, WebhookSecrets: true})
	h.must(err)
	h.elapsed += age
	h.restart(h.elapsed, false)
	_, err = h.api.Admin().Restore(h.Context(), &backup, client.RestoreOptions{})
	h.must(err)
}

// wantFinished gives retention a reason and the time to act, and then asks the oracle. A backlog that is younger than its
// holder's age limit must also have no dead letters. It returns the number of dead letters by kind.
func (h *heldHistory) wantFinished(age time.Duration) map[string]int {
	h.Helper()
	h.publish(heldTopics, heldTopics)
	time.Sleep(trimsWithin)
	deadLetters := map[string]int{}
	for _, holder := range h.holders {
		n, err := holder.Finish(h.Context(), time.Minute)
		if err == nil && n > 0 && age < ageLimits[holder.Name] {
			err = fmt.Errorf("the %s has %d dead letters, want none", holder.Name, n)
		}
		if err != nil {
			h.Errorf("after %v: %v", age, err)
		}
		deadLetters[holder.Name] = n
	}
	time.Sleep(savesWithin) // or a kill would add delivered events to the next backlog, with the age of both stops
	return deadLetters
}

var ageLimits = map[string]time.Duration{"webhook": webhookAge, "consumer": retention.DefaultBacklogAge}

// absences exceed the default retention once and twice, a webhook's age limit, and a consumer's.
var absences = []time.Duration{25 * time.Hour, 60 * time.Hour, 100 * time.Hour, 15 * 24 * time.Hour}

// playBurst takes a backlog above the default retention through a split, a stop, and the restore of an old backup. The
// last stop outlasts the hour for which a restore suspends trims.
func (h *heldHistory) playBurst() {
	h.publish(witness.Burst, 1)
	h.publish(heldEvents, heldTopics)
	h.split()
	h.stopFor(25 * time.Hour)
	time.Sleep(trimsWithin)
	h.restoreAfter(100 * time.Hour)
	h.stopFor(2 * time.Hour)
	h.wantFinished(h.elapsed)
}
