//go:build ci

package receivers

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/oracle"
	"github.com/pushd/pushd/integration/tool"
	"github.com/pushd/pushd/protocol/wire"
)

// language has a program that writes one attempt with its client. The program's argument is a job, as JSON. Each line of
// its input has the next chunk of each topic, or null to make the source fail. It prints "complete" or its error per topic.
type language struct {
	name    string
	command func(job string) *exec.Cmd
}

type job struct {
	URLs    []string `json:"urls"`
	Token   string   `json:"token"`
	Topics  []string `json:"topics"`
	Restart bool     `json:"restart"`
}

func writerLanguages(t *testing.T) []language {
	node, project, python := tool.Find(t, "node"), javaScriptProject(t, nil), pythonCommands(t, nil)
	return []language{
		{"node", func(job string) *exec.Cmd { return exec.Command(node, project+"/writer.mjs", job) }},
		{"python", func(job string) *exec.Cmd { return python("testdata/writer.py", job) }},
	}
}

// format is how an application stores the words of an answer.
type format struct {
	prefix     string // of the topic
	head, tail string // the chunks before and after the words
	chunk      func(word string) string
}

// writer is the process of one attempt.
type writer struct {
	*harness.Process
	scenario *scenario
	attempt  int
	words    int // so far
	source   io.WriteCloser
	results  bytes.Buffer
}

// begin starts an attempt, and returns once it has claimed its topics.
func (s *scenario) begin() *writer {
	j, before := job{URLs: urlsOf(s.site.nodes), Token: s.node().Token, Restart: s.restart}, map[string]uint64{}
	for _, f := range s.formats {
		j.Topics = append(j.Topics, s.topics[f])
		before[s.topics[f]] = s.lastEvent(f).Offset
	}
	argument, _ := json.Marshal(j) // it has only plain values
	w := &writer{scenario: s, attempt: s.answer.Begin()}
	w.Process = &harness.Process{T: s.t, Name: fmt.Sprint("writer ", w.attempt), Cmd: s.language.command(string(argument)), Stderr: &harness.TailBuffer{}}
	w.Cmd.Stdout, w.Cmd.Stderr = &w.results, w.Stderr
	w.source, _ = w.Cmd.StdinPipe() // Launch reports what fails
	w.Launch()
	s.t.Cleanup(w.End)
	w.awaitStored("its start", func(e wire.Envelope) bool { return e.Offset > before[e.Topic] })
	w.yield(func(f *format) string { return f.head })
	return w
}

// lastEvent returns the zero value for a topic without events.
func (s *scenario) lastEvent(f *format) (last wire.Envelope) {
	var page wire.Page
	s.node().Wait("the last event", func() error { return s.node().GetJSON("/v1/topics/"+s.topics[f]+"/events?after=-1", &page) })
	for _, event := range page.Events {
		last = event
	}
	return last
}

func (w *writer) awaitStored(what string, stored func(last wire.Envelope) bool) {
	for _, f := range w.scenario.formats {
		w.WaitUpTo(harness.SlowWithin, what, func() error {
			last := w.scenario.lastEvent(f)
			if !stored(last) {
				return fmt.Errorf("the last event is %+v", last)
			}
			return nil
		})
	}
}

// yield gives each topic's source a chunk.
func (w *writer) yield(chunk func(*format) string) {
	var chunks []string
	for _, f := range w.scenario.formats {
		chunks = append(chunks, chunk(f))
	}
	_ = json.NewEncoder(w.source).Encode(chunks) // the next wait notices that the writer has gone
}

// send has the source yield a few words, and returns a name that only the last one contains.
func (w *writer) send() (name string) {
	random := w.scenario.random
	for range 2 + random.IntN(4) {
		w.words++
		name = fmt.Sprintf("try%dword%02d", w.attempt, w.words)
		word := name + "é "
		w.scenario.answer.Write(w.attempt, word)
		w.yield(func(f *format) string { return f.chunk(word) })
		time.Sleep(time.Duration(random.IntN(30)) * time.Millisecond) // so that only some words are joined
	}
	return name
}

// write returns once a few more words are stored.
func (w *writer) write() {
	name := w.send()
	w.awaitStored(name, func(e wire.Envelope) bool { return bytes.Contains(e.Data, []byte(name)) })
}

// loseWords stores words, and has retention remove all but the last event. No receiver may be reading.
func (w *writer) loseWords() {
	s := w.scenario
	s.answer.Cut()
	w.write()
	w.write()
	for _, f := range s.formats {
		last := int(s.lastEvent(f).Offset)
		s.site.trim(s.topics[f], last, last)
	}
}

// complete exhausts the source.
func (w *writer) complete() {
	w.scenario.answer.End(oracle.Complete)
	w.finishSource()
	w.wantCompleted(len(w.scenario.formats))
}

// fail makes the source fail, which the writer must report.
func (w *writer) fail() {
	_, _ = io.WriteString(w.source, "null\n") // wantCompleted notices that the writer has gone
	w.wantCompleted(0)
}

// thawReplaced exhausts the source of a frozen writer that another has replaced. It must not report success.
func (w *writer) thawReplaced() {
	w.finishSource()
	w.Send(syscall.SIGCONT)
	w.wantCompleted(0)
}

func (w *writer) finishSource() {
	w.yield(func(f *format) string { return f.tail })
	_ = w.source.Close()
}

// wantCompleted waits until the writer has exited with a result for each topic.
func (w *writer) wantCompleted(want int) {
	select {
	case <-w.Exited:
	case <-time.After(harness.SlowWithin):
		w.T.Fatalf("%s has not exited", w.Name)
	}
	results := "\n" + w.results.String()
	completed, raised := strings.Count(results, "\ncomplete"), strings.Count(results, "\nraised ")
	if completed != want || completed+raised != len(w.scenario.formats) {
		w.T.Fatalf("%s: got the results %q, want %d of %d complete, and errors otherwise", w.Name, results, want, len(w.scenario.formats))
	}
}
