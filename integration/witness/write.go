package witness

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"
)

const (
	keptPattern  = "witness.kept.*"
	lossyPattern = "witness.lossy.**"
	gonePattern  = "witness.gone.*"

	// Changes of the catalog are numbered like the events of a topic.
	revocations  = "$revocations"
	policies     = "$policies"
	revokedUser  = "witness-%d"
	policyNumber = "witness.policy.%d"
)

var (
	keptTopics  = []string{"witness.kept.0", "witness.kept.1", "witness.kept.2"}
	lossyTopics = []string{"witness.lossy.a.0", "witness.lossy.a.1", "witness.lossy.a.2", "witness.lossy.b.0", "witness.lossy.b.1", "witness.lossy.c", "witness.lossy.d"}
)

// publish sends batches with an event for every kept topic, and a burst for some lossy ones, interleaved.
func (w *Witness) publish(chance *rand.Rand) {
	for w.pause(chance, 1) {
		topics := append([]string(nil), keptTopics...)
		for range chance.IntN(4) * chance.IntN(6) {
			topics = append(topics, lossyTopics[chance.IntN(len(lossyTopics))])
		}
		w.publishTo(chance, topics...)
	}
}

func (w *Witness) publishTo(chance *rand.Rand, topics ...string) {
	if w.insist(chance, http.MethodPost, "/v1/events", w.batch(topics...)) {
		for _, topic := range topics {
			w.acks.Acknowledged(topic, time.Now())
		}
	}
}

// batch returns a request with the next event of each topic. Ids make it idempotent.
func (w *Witness) batch(topics ...string) string {
	var events []string
	for _, topic := range topics {
		events = append(events, fmt.Sprintf(`{"topic":%q,"id":"%d","data":1}`, topic, w.acks.Sending(topic, time.Now())))
	}
	return "[" + strings.Join(events, ",") + "]"
}

// operate makes the changes that a stale node lacks.
func (w *Witness) operate(chance *rand.Rand) {
	for n := 0; w.running.Err() == nil; n++ {
		w.insist(chance, http.MethodPut, "/v1/policies/"+lossyPattern, fmt.Sprintf(`{"max_events":%d}`, 1+chance.IntN(3)*chance.IntN(6)))
		w.createAndDelete(chance, fmt.Sprint("witness.gone.", n), func() {})
		revocation := fmt.Sprintf(`{"sub":"`+revokedUser+`"}`, w.acks.Sending(revocations, time.Now()))
		if w.insist(chance, http.MethodPost, "/v1/revocations", revocation) {
			w.acks.Acknowledged(revocations, time.Now())
		}
		if w.insist(chance, http.MethodPut, fmt.Sprintf("/v1/policies/"+policyNumber, w.acks.Sending(policies, time.Now())), `{"max_events":1}`) {
			w.acks.Acknowledged(policies, time.Now())
		}
		w.pause(chance, 4)
	}
}

// Undo removes the clients' policies and revocations, after [Witness.Finish].
func (w *Witness) Undo() {
	w.running, w.stop = context.WithTimeout(context.Background(), w.options.Patience)
	defer w.Stop()
	paths := []string{"/v1/policies/" + keptPattern, "/v1/policies/" + lossyPattern, "/v1/policies/" + boundedTopic}
	for n := range w.acks.SentBy(revocations, time.Now()) {
		paths = append(paths, fmt.Sprintf("/v1/revocations?sub="+revokedUser, n+1), fmt.Sprintf("/v1/policies/"+policyNumber, n+1))
	}
	for _, path := range paths {
		w.insist(w.chance(0), http.MethodDelete, path, "")
	}
}

// createAndDelete does not repeat the publish, since a delayed attempt could recreate the topic.
func (w *Witness) createAndDelete(chance *rand.Rand, topic string, between func()) {
	if !w.send(w.anyNode(chance), AdminKey, http.MethodPost, "/v1/events", w.batch(topic, topic, topic)).ok() {
		return
	}
	w.acks.Acknowledged(topic, time.Now())
	for between(); w.pause(chance, 2); {
		r := w.send(w.anyNode(chance), AdminKey, http.MethodDelete, "/v1/topics/"+topic, "")
		if r.ok() {
			w.acks.Deleted(topic, time.Now())
			w.options.Counts.deletions.Add(1)
		}
		if r.ok() || r.status == http.StatusNotFound {
			return
		}
	}
}
