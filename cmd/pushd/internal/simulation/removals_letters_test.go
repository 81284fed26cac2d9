package simulation

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
)

// removalLetters gives each event below chat and brief a dead letter, and that one another.
type removalLetters struct {
	*removalModel
	webhooks []string // the second gets the dead letters of the first
	lettered int      // the events from this serial on get none; 0: all get one
}

func newRemovalLetters(m *removalModel) *removalLetters {
	l := &removalLetters{removalModel: m}
	topics := []string{"chat.*", "brief.*"}
	for range 2 {
		hook, err := m.apiAt(host(0)+":7340").Admin().AddWebhook(m.Context(), protocol.WebhookSpec{URL: "http://dead.test", Topics: topics})
		m.wrong(err)
		l.webhooks, topics = append(l.webhooks, hook.ID), []string{protocol.WebhookDeadPrefix + hook.ID}
	}
	return l
}

// deleteFirstWebhook leaves its dead letters without a recipient.
func (l *removalLetters) deleteFirstWebhook() {
	l.Note("the webhook with dead letters is deleted")
	l.wrong(l.apiAt(host(0)+":7340").Admin().DeleteWebhook(l.Context(), l.webhooks[0]))
	l.lettered = len(l.tracked)
}

// wantExact checks that a node has the dead letters of exactly the events that were not removed, expired ones included.
func (l *removalLetters) wantExact(node int) {
	api := l.apiAt(host(node) + ":7340")
	defer api.Close()
	for _, id := range l.webhooks {
		var err error
		for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(5 * time.Second) { // a new leader may be behind
			seen, _ := l.read(api, "earliest", protocol.WebhookDeadPrefix+id)
			l.wrong(l.compare(seen, true))
			if err = l.compare(seen, false); err == nil {
				break
			}
		}
		l.wrong(err)
	}
}

// compare checks either the removed events or the others.
func (l *removalLetters) compare(seen seenEvents, removed bool) error {
	texts := slices.Collect(maps.Values(seen))
	for _, e := range l.tracked {
		found := slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(text, e.marker()) })
		selected := strings.HasPrefix(e.topic, "chat.") || strings.HasPrefix(e.topic, "brief.")
		switch {
		case e.isRemoved() != removed:
		case removed && found:
			return fmt.Errorf("a dead letter has the removed event %s", e.marker())
		case !removed && !found && selected && (l.lettered == 0 || e.serial < l.lettered):
			return fmt.Errorf("%s has no dead letter, although it was not removed", e.marker())
		}
	}
	return nil
}
