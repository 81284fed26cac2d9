package simulation

import (
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

const (
	movingJobs = 12
	jobsAge    = 6 * time.Second // also the delay of pending jobs
	backupEdge = simFounders     // the node that serves the backup
)

// jobMove is a way in which unfinished jobs move while a backup is stalled.
type jobMove struct {
	name    string
	stages  []backupStage
	webhook bool // the reader is a paused webhook instead of a consumer without workers
	pending bool // the jobs are scheduled
	prepare func(*jobHistory)
	move    func(*jobHistory)
}

// steps returns a function that takes each of the steps.
func steps(list ...func(*jobHistory)) func(*jobHistory) {
	return func(h *jobHistory) {
		for _, step := range list {
			step(h)
		}
	}
}

func jobMoves() []jobMove {
	type h = jobHistory
	all := []backupStage{beforeTopics, beforeReaders, duringRead, beforeDead}
	readers, read := []backupStage{beforeReaders}, []backupStage{duringRead}
	return []jobMove{
		{name: "expire", stages: all, move: (*h).expire},
		{name: "expire for a webhook", stages: read, webhook: true, move: (*h).expire},
		{name: "expire for a webhook that is not saved", stages: read, webhook: true, prepare: (*h).omitWebhooks, move: (*h).expire},
		{name: "expire among endless dead letters", stages: readers, prepare: (*h).keepDeadLettering, move: (*h).expire},
		{name: "are dropped", stages: []backupStage{beforeTopics, beforeReaders, duringRead}, move: (*h).drop},
		{name: "fail", stages: readers, move: (*h).fail},
		{name: "fail for a webhook", stages: readers, webhook: true, move: (*h).fail},
		{name: "fail and are removed", stages: read, move: steps((*h).fail, (*h).expire)},
		{name: "fail for a webhook and are removed", stages: read, webhook: true, move: steps((*h).fail, (*h).expire)},
		{name: "are redelivered", stages: read, prepare: (*h).expire, move: steps((*h).redeliver, func(h *h) { h.lease() })},
		{name: "are redelivered and fail again", stages: read, prepare: (*h).expire, move: steps((*h).limitDeadLetters, (*h).redeliver, (*h).fail)},
		{name: "fall due", stages: []backupStage{beforePending, beforeTopics, beforeReaders}, pending: true, move: (*h).fallDue},
		{name: "fall due and expire", stages: []backupStage{beforePending, duringRead}, pending: true, move: steps((*h).fallDue, (*h).expire)},
		{name: "are split", stages: readers, move: (*h).split},
		{name: "are split and expire", stages: []backupStage{duringRead, beforeDead}, move: steps((*h).split, (*h).expire)},
		{name: "lose their leader and expire", stages: read, move: steps((*h).crashLeader, (*h).expire)},
	}
}

func TestABackupHasJobsThatMoveMeanwhile(t *testing.T) {
	if testing.Short() {
		t.Skip("the histories cost seconds of CPU")
	}
	for _, m := range jobMoves() {
		for _, stage := range m.stages {
			t.Run(fmt.Sprint(m.name, " ", stage), func(t *testing.T) {
				t.Parallel()
				inSim(t, func(_ *testing.T, s *sim) { m.play(s, stage) })
			})
		}
	}
}

func (m jobMove) play(s *sim, stage backupStage) {
	s.edges = true
	s.found()
	s.addFourthNode(s.T)
	h := &jobHistory{api: s.apiAt(host(backupEdge) + ":7340"), delivered: map[string]bool{}}
	h.stalledBackup = stalledBackup{sim: s, stage: stage, options: client.BackupOptions{Consumers: true, Webhooks: true, WebhookSecrets: true}}
	if m.webhook {
		defer h.addWebhook().Close()
	} else {
		h.must(h.api.Admin().PutConsumer(h.Context(), "jobs", protocol.ConsumerSpec{Topics: []string{"jobs.*"}}))
	}
	h.publishOthers(backupEdge) // the fourth page has the first jobs
	h.publishJobs(m.pending)
	if m.prepare != nil {
		m.prepare(h)
	}
	file := h.save(backupEdge, func() { m.move(h) })
	s.Crash(backupEdge)
	s.vacate(backupEdge)
	h.api = s.restoreIntoNewCluster(file)
	h.wantJobs()
}

// jobHistory has jobs in the topics jobs.0 to jobs.3, and one reader of them.
type jobHistory struct {
	stalledBackup
	api       *client.Client
	webhookID string      // "": the reader is the consumer jobs
	accepts   atomic.Bool // the webhook's endpoint

	mu        sync.Mutex
	delivered map[string]bool // by payload
}

func (h *jobHistory) must(_ any, err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

func (h *jobHistory) addWebhook() *http.Server {
	listener, err := h.net.Listen(witnessEndpoint)
	h.must(nil, err)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		data, err := io.ReadAll(r.Body)
		if err != nil || !h.accepts.Load() {
			w.Header().Set("Webhook-Delivery", "abort-message")
			w.WriteHeader(http.StatusUnprocessableEntity)
			return
		}
		h.note(data)
	})}
	go func() { _ = server.Serve(listener) }() // until Close
	hook, err := h.api.Admin().AddWebhook(h.Context(), protocol.WebhookSpec{URL: "http://" + witnessEndpoint, Topics: []string{"jobs.*"}})
	h.must(nil, err)
	h.webhookID = hook.ID
	h.must(h.api.Admin().PauseWebhook(h.Context(), hook.ID))
	return server
}

func (h *jobHistory) note(payload []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.delivered[string(payload)] = true
}

func (h *jobHistory) publishJobs(pending bool) {
	batch := make([]client.Event, movingJobs)
	for i := range batch {
		batch[i] = client.Event{Topic: fmt.Sprint("jobs.", i%4), ContentType: "application/json", Data: fmt.Append(nil, i)}
		if pending {
			batch[i].Delay = jobsAge
		}
	}
	h.must(h.api.PublishBatch(h.Context(), batch))
}

// retained counts the events of the topics with a prefix.
func (h *jobHistory) retained(prefix string) (events uint64) {
	list, err := h.api.Admin().Topics(h.Context(), prefix, "", 100)
	h.must(nil, err)
	for _, t := range list.Topics {
		events += t.Events
	}
	return events
}

func (h *jobHistory) deadTopic() string {
	if h.webhookID != "" {
		return protocol.WebhookDeadPrefix + h.webhookID
	}
	return protocol.ConsumerDeadPrefix + "jobs"
}

func (h *jobHistory) omitWebhooks() { h.options = client.BackupOptions{} }

// keepDeadLettering gives another consumer more new dead letters than the backup can read.
func (h *jobHistory) keepDeadLettering() {
	h.must(h.api.Admin().PutConsumer(h.Context(), "others", protocol.ConsumerSpec{Topics: []string{"other.*"}}))
	h.putPolicy(protocol.Policy{Pattern: "other.*", MaxEvents: 1})
	h.beforePage = func() { time.Sleep(200 * time.Millisecond) }
}

func (h *jobHistory) expire() {
	h.putPolicy(protocol.Policy{Pattern: "jobs.*", MaxAge: jobsAge.String()})
	h.within(time.Minute, "no jobs", func() bool { return h.retained("jobs.") == 0 })
}

// drop does not wait for the dead letters, which follow the removal.
func (h *jobHistory) drop() {
	h.putPolicy(protocol.Policy{Pattern: "jobs.*", MaxEvents: 1})
	for i := range 4 {
		h.fillTopic(fmt.Sprint("jobs.", i), 1)
	}
}

func (h *jobHistory) lease() (receipts []string) {
	h.within(time.Minute, "all jobs leased", func() bool {
		pulled, err := h.api.Pull(h.Context(), "jobs", client.PullOptions{Limit: movingJobs})
		h.must(nil, err)
		for _, e := range pulled.Events {
			receipts = append(receipts, e.Receipt)
		}
		return len(receipts) == movingJobs
	})
	return receipts
}

func (h *jobHistory) fail() {
	if h.webhookID == "" {
		h.must(h.api.Nack(h.Context(), "jobs", h.lease(), client.NackOptions{Dead: true}))
	} else {
		h.must(h.api.Admin().ResumeWebhook(h.Context(), h.webhookID))
	}
	h.within(time.Minute, "all dead letters", func() bool { return h.retained(h.deadTopic()) == movingJobs })
	time.Sleep(savesWithin)
}

func (h *jobHistory) redeliver() {
	h.must(h.api.Admin().RedeliverConsumer(h.Context(), "jobs", "earliest"))
}

// limitDeadLetters makes new dead letters replace the old ones.
func (h *jobHistory) limitDeadLetters() {
	h.putPolicy(protocol.Policy{Pattern: h.deadTopic(), MaxEvents: movingJobs})
}

func (h *jobHistory) fallDue() {
	h.within(time.Minute, "all jobs published", func() bool { return h.retained("jobs.") == movingJobs })
}

func (h *jobHistory) split() { splitTo(h.sim, 2) }

func (h *jobHistory) crashLeader() {
	leader := h.leader()
	h.Crash(leader)
	h.leader()
	h.start(leader)
	h.within(time.Minute, "all nodes", h.whole)
}

// wantJobs waits until each job is delivered, or is a dead letter.
func (h *jobHistory) wantJobs() {
	h.Helper()
	h.accepts.Store(true)
	if h.webhookID != "" && h.options.Webhooks {
		h.must(h.api.Admin().ResumeWebhook(h.Context(), h.webhookID))
	}
	for began := time.Now(); len(h.missingJobs()) > 0; time.Sleep(200 * time.Millisecond) {
		if time.Since(began) > 2*jobsAge {
			h.Fatalf("the restored cluster lacks the jobs %v", h.missingJobs())
		}
		dead, err := h.api.History(h.Context(), []string{h.deadTopic()}, "earliest", 100)
		h.must(nil, err)
		for _, e := range dead.Events {
			h.note(e.Data)
		}
		if h.webhookID == "" {
			pulled, err := h.api.Pull(h.Context(), "jobs", client.PullOptions{Limit: 100})
			h.must(nil, err)
			for _, e := range pulled.Events {
				h.note(e.Data)
			}
		}
	}
}

func (h *jobHistory) missingJobs() (missing []int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := range movingJobs {
		if !h.delivered[fmt.Sprint(i)] {
			missing = append(missing, i)
		}
	}
	return missing
}

// A message whose request fails is acknowledged, and lives on as an event of a retry topic.
func TestABackupHasAWebPushMessageThatFailsMeanwhile(t *testing.T) {
	if testing.Short() {
		t.Skip("the history costs seconds of CPU")
	}
	inPushWorld(t, simFounders, func(w *pushWorld) {
		const device = "a.test/ann"
		w.register("users.ann", device)
		w.reply(device, pushReply{status: http.StatusServiceUnavailable, retryAfter: "30", after: 3 * time.Second})
		w.notify("users.ann", "hello", "")
		backup := stalledBackup{sim: w.sim, stage: beforeReaders, options: client.BackupOptions{Consumers: true}}
		file := backup.save((w.leader()+1)%simFounders, func() { time.Sleep(5 * time.Second) })
		w.wantRequests(device, 1)
		w.reply(device, pushReply{})
		w.restoreIntoNewCluster(file)
		w.finish(time.Minute)
		w.wantRequests(device, 2)
	})
}
