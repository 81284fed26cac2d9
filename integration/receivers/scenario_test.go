//go:build ci

package receivers

import (
	"fmt"
	"math/rand/v2"
	"path"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/oracle"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/wire"
)

// scenario is one answer under one condition. Its writers store it in a topic per format, and every display shows it.
type scenario struct {
	answerCondition
	site     *site
	gate     *gate
	language language
	displays []*display

	t       *testing.T
	random  *rand.Rand
	formats []*format
	topics  map[*format]string
	answer  oracle.Answer
	viewers []*viewer
}

// run plays the condition. Afterwards the receivers that were there, and new ones, must arrive at the answer's outcome.
func (s *scenario) run(t *testing.T) {
	s.t, s.random = t, s.site.random(t)
	s.topics = map[*format]string{}
	for _, d := range s.displays {
		if s.topics[d.format] == "" {
			s.topics[d.format] = fmt.Sprintf("%s.00000000-0000-4000-8000-%012d", d.format.prefix, s.site.lastID.Add(1))
			s.formats = append(s.formats, d.format)
		}
	}
	s.play(s)
	if !s.stalls {
		s.join(reloaded)
	}
	s.settle()
	for _, v := range s.viewers {
		t.Run(path.Join(v.name, v.moment), v.verdict)
	}
}

// node returns a node whose failures are the scenario's.
func (s *scenario) node() *harness.Process {
	node := *s.site.nodes[0]
	node.T = s.t
	return &node
}

// join opens every display anew. One with a plant has only to fail once.
func (s *scenario) join(moment string) {
	first := len(s.viewers) == 0
	for _, d := range s.displays {
		if (first || d.plants == nil) && (moment != reloaded || !d.openOnly) {
			s.viewers = append(s.viewers, startViewer(s, d, moment))
		}
	}
}

// catchUp waits until every receiver shows all that is written, so words must arrive before the end.
func (s *scenario) catchUp() {
	for _, v := range s.viewers {
		v.await(caughtUp, s.answer.Current)
	}
}

// settle waits until every receiver shows the outcome.
func (s *scenario) settle() {
	for _, v := range s.viewers {
		v.await(settled, s.answer.Final)
	}
}

// beginWatched starts the first attempt, and returns once receivers show its first words.
func (s *scenario) beginWatched() *writer {
	w := s.begin()
	s.join("from the start")
	w.write()
	s.catchUp()
	return w
}

// replace starts another attempt, and returns once receivers show its first words.
func (s *scenario) replace() *writer {
	w := s.begin()
	w.write()
	s.catchUp()
	return w
}

// queue does what a backend does when it queues the job.
func (s *scenario) queue() {
	for _, f := range s.formats {
		_, err := s.site.client.PublishEvent(s.t.Context(), client.Event{Topic: s.topics[f], Type: "start"}, client.PublishOptions{})
		if err != nil {
			s.t.Fatal(err)
		}
	}
}

// giveUp does what the handler of a dead letter does.
func (s *scenario) giveUp() {
	s.answer.End(oracle.Failed)
	for _, f := range s.formats {
		end := client.Event{Topic: s.topics[f], ContentType: "text/plain", Data: []byte("failed")}
		_, err := s.site.client.EndEvent(s.t.Context(), end, client.PublishOptions{})
		if err != nil {
			s.t.Fatal(err)
		}
	}
}

// expireReplacedAttempts leaves only the last attempt of an answer that has ended.
func (s *scenario) expireReplacedAttempts() {
	for _, f := range s.formats {
		var page wire.Page
		s.node().Wait("the end", func() error {
			err := s.node().GetJSON("/v1/topics/"+s.topics[f]+"/events?after=earliest&type=start", &page)
			if err == nil && !page.Ended {
				return fmt.Errorf("%s has not ended", s.topics[f])
			}
			return err
		})
		restart, end := page.Events[len(page.Events)-2], page.Events[len(page.Events)-1] // an end passes every filter
		s.site.trim(s.topics[f], int(restart.Offset), int(end.Offset))
	}
}
