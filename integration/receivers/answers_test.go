//go:build ci

package receivers

import (
	"path"
	"testing"

	"github.com/pushd/pushd/integration/oracle"
)

// mishap is a condition in the table of answers: what happens to a stream and its writers.
type mishap struct {
	name      string
	play      func(s *story)
	restart   bool // its writers have that option
	anyWriter bool // the writer's language makes no difference, so the seed picks one
	stalls    bool // nothing ends the topic, so it needs a receiver with a short limit on silence
	alone     bool // it cuts off the receivers of every answer
}

// The mishaps that plants refer to.
const (
	nothingFails     = "nothing fails"
	writerFails      = "writer fails"
	writerIsReplaced = "writer is killed and replaced"
	beginningExpires = "beginning expires"
)

var mishaps = []mishap{
	{name: nothingFails, play: func(s *story) {
		w := s.beginWatched()
		w.write()
		w.complete()
	}},
	{name: writerFails, play: func(s *story) {
		w := s.beginWatched()
		s.answer.End(oracle.Failed)
		w.fail()
	}},
	{name: "writer is killed", stalls: true, play: func(s *story) {
		w := s.begin()
		w.write()
		w.Kill()
		s.answer.End(oracle.Stalled)
		s.join("afterwards")
	}},
	{name: "writer fails and is retried", restart: true, play: retryQueuedJob},
	{name: writerIsReplaced, restart: true, play: func(s *story) {
		s.beginWatched().Kill()
		w := s.replace()
		w.write()
		w.complete()
	}},
	{name: "writer is frozen and replaced", restart: true, play: thawReplacedWriter},
	{name: "every attempt fails", restart: true, play: func(s *story) {
		s.beginWatched().fail()
		s.replace().Kill()
		s.giveUp()
	}},
	{name: beginningExpires, anyWriter: true, play: func(s *story) {
		w := s.begin()
		w.loseWords()
		s.join("afterwards")
		s.settle()
		w.complete()
	}},
	{name: "gap", anyWriter: true, alone: true, play: func(s *story) {
		w := s.beginWatched()
		s.gate.whileClosed(w.loseWords)
		s.settle()
		w.complete()
	}},
}

// retryQueuedJob has receivers wait for the first attempt. Those that come after the end find only the second.
func retryQueuedJob(s *story) {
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
func thawReplacedWriter(s *story) {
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
	var shared, sole []*story
	for i, m := range mishaps {
		stories := castStories(m, languages, displays, int(s.seed%2)+i)
		if m.alone {
			sole = append(sole, stories...)
		} else {
			shared = append(shared, stories...)
		}
	}
	tell := func(st *story) {
		st.site, st.gate = s, g
		t.Run(path.Join(st.name, st.language.name), st.run)
	}
	together(shared, 4, tell)
	together(sole, 1, tell)
}

// castStories returns a story per writer. The libraries' receivers take part in all. Recipes cost more, so each takes part
// in one, which changes with turn.
func castStories(m mishap, languages []language, displays []*display, turn int) (stories []*story) {
	if m.anyWriter {
		languages = []language{languages[turn%len(languages)]}
	}
	for i, l := range languages {
		st := &story{mishap: m, language: l}
		for j, d := range displays {
			if d.appliesTo(m) && (d.library || (turn+j)%len(languages) == i) {
				st.displays = append(st.displays, d)
			}
		}
		stories = append(stories, st)
	}
	return stories
}
