//go:build ci

package receivers

import (
	"path"
	"testing"

	"github.com/pushd/pushd/integration/oracle"
)

// answerCondition is what happens to a stream and its writers.
type answerCondition struct {
	name      string
	play      func(s *scenario)
	restart   bool // its writers have that option
	anyWriter bool // the writer's language makes no difference, so the seed picks one
	stalls    bool // nothing ends the topic, so it needs a receiver with a short limit on silence
	alone     bool // it cuts off the receivers of every answer
}

// The conditions that plants refer to.
const (
	nothingFails     = "nothing fails"
	writerFails      = "writer fails"
	writerIsReplaced = "writer is killed and replaced"
	beginningExpires = "beginning expires"
)

var answerConditions = []answerCondition{
	{name: nothingFails, play: func(s *scenario) {
		w := s.beginWatched()
		w.write()
		w.complete()
	}},
	{name: writerFails, play: func(s *scenario) {
		w := s.beginWatched()
		s.answer.End(oracle.Failed)
		w.fail()
	}},
	{name: "writer is killed", stalls: true, play: func(s *scenario) {
		w := s.begin()
		w.write()
		w.Kill()
		s.answer.End(oracle.Stalled)
		s.join("afterwards")
	}},
	{name: "writer fails and is retried", restart: true, play: retryQueuedJob},
	{name: writerIsReplaced, restart: true, play: func(s *scenario) {
		s.beginWatched().Kill()
		w := s.replace()
		w.write()
		w.complete()
	}},
	{name: "writer is frozen and replaced", restart: true, play: thawReplacedWriter},
	{name: "every attempt fails", restart: true, play: func(s *scenario) {
		s.beginWatched().fail()
		s.replace().Kill()
		s.giveUp()
	}},
	{name: beginningExpires, anyWriter: true, play: func(s *scenario) {
		w := s.begin()
		w.loseWords()
		s.join("afterwards")
		s.settle()
		w.complete()
	}},
	{name: "gap", anyWriter: true, alone: true, play: func(s *scenario) {
		w := s.beginWatched()
		s.gate.whileClosed(w.loseWords)
		s.settle()
		w.complete()
	}},
}

// retryQueuedJob has receivers wait for the first attempt. Those that come after the end find only the second.
func retryQueuedJob(s *scenario) {
	s.queue()
	s.join("queued")
	w := s.begin()
	w.write()
	s.catchUp()
	w.fail()
	w = s.replace()
	w.complete()
	s.settle()
	s.expireReplacedAttempts()
}

// thawReplacedWriter lets a writer continue, or just finish, in the middle of the attempt that has replaced it.
func thawReplacedWriter(s *scenario) {
	old := s.beginWatched()
	old.Freeze()
	w := s.replace()
	if s.random.IntN(2) == 0 {
		old.send()
	}
	old.thawReplaced()
	s.join("during the retry")
	w.write()
	w.complete()
}

// runAnswers has a subtest per cell, such as writer_fails/python/FastAPI/nginx/reloaded.
func runAnswers(t *testing.T, s *site, peers []*peer) {
	g := startGate(t, s.nodes)
	languages, displays := writerLanguages(t), startDisplays(t, g, peers)
	var shared, sole []*scenario
	for i, c := range answerConditions {
		scenarios := scenariosOf(c, languages, displays, int(s.seed%2)+i)
		if c.alone {
			sole = append(sole, scenarios...)
		} else {
			shared = append(shared, scenarios...)
		}
	}
	runScenario := func(sc *scenario) {
		sc.site, sc.gate = s, g
		t.Run(path.Join(sc.name, sc.language.name), sc.run)
	}
	together(shared, 4, runScenario)
	together(sole, 1, runScenario)
}

// scenariosOf returns a scenario per writer, and divides the displays among them. turn rotates that assignment.
func scenariosOf(c answerCondition, languages []language, displays []*display, turn int) (scenarios []*scenario) {
	if c.anyWriter {
		languages = []language{languages[turn%len(languages)]}
	}
	for i, l := range languages {
		sc := &scenario{answerCondition: c, language: l}
		for j, d := range displays {
			if d.appliesTo(c) && (turn+j)%len(languages) == i {
				sc.displays = append(sc.displays, d)
			}
		}
		scenarios = append(scenarios, sc)
	}
	return scenarios
}
