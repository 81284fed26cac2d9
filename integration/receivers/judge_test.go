//go:build ci

package receivers

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/pushd/pushd/integration/oracle"
)

const (
	maxAttempts = 24
	inText      = "in the rendered text"
)

// judge takes what an application got to the oracles.
type judge interface {
	got(token string, attempt int) error
	count() int               // of the different tokens that it has accepted
	countAt(fault string) int // what count is when it notices a planted fault
	finish() error
}

// eventOf returns a token as the ledger knows it.
func eventOf(f *feed, token string) oracle.Event {
	number, _, _ := strings.Cut(token, "é")
	offset, _ := strconv.ParseUint(number, 10, 64) // no event has the offset 0
	return oracle.Event{Topic: f.topic, ID: token, Offset: offset}
}

// orderJudge wants each token once and in order.
type orderJudge struct {
	feed     *feed
	reader   oracle.Reader
	accepted int
}

func newOrderJudge(f *feed) *orderJudge {
	j := &orderJudge{feed: f, reader: oracle.Reader{Ledger: f.ledger}}
	_ = j.reader.Event(oracle.Event{Topic: f.topic, ID: "start", Offset: 1}) // applications begin after it
	return j
}

func (j *orderJudge) got(token string, _ int) error {
	err := j.reader.Event(eventOf(j.feed, token))
	if err == nil {
		j.accepted++
	}
	return err
}

func (j *orderJudge) count() int { return j.accepted }

func (j *orderJudge) countAt(fault string) int {
	if fault == lost {
		return j.feed.middle() - firstToken
	}
	return j.feed.middle() - firstToken + 1
}

func (j *orderJudge) finish() error {
	if j.accepted != j.feed.tokens {
		return fmt.Errorf("got %d tokens, want %d", j.accepted, j.feed.tokens)
	}
	return nil
}

// judgeText judges what a component shows.
func judgeText(f *feed, text string) error {
	j := newOrderJudge(f)
	for token := range strings.FieldsSeq(text) {
		err := j.got(token+" ", 0)
		if err != nil {
			return fmt.Errorf("%s: %w", inText, err)
		}
	}
	return j.finish()
}

// workJudge wants each token at least once, and again only as a later attempt.
type workJudge struct {
	feed       *feed
	completion oracle.Completion
	leases     oracle.Leases
	seen       map[string]bool
}

func newWorkJudge(f *feed) *workJudge {
	j := &workJudge{feed: f, leases: oracle.Leases{MaxAttempts: maxAttempts}, seen: map[string]bool{}}
	for offset := firstToken; offset <= f.last(); offset++ {
		j.completion.Accepted(oracle.Payload{Topic: f.topic, Data: f.token(offset)})
	}
	return j
}

func (j *workJudge) got(token string, attempt int) error {
	event := eventOf(j.feed, token)
	j.seen[token] = true
	j.completion.Delivered(oracle.Payload{Topic: event.Topic, Data: token})
	j.leases.Granted(&oracle.Lease{Topic: event.Topic, Offset: event.Offset, Attempt: attempt})
	return j.feed.ledger.Seen(event)
}

func (j *workJudge) count() int { return len(j.seen) }

func (j *workJudge) countAt(fault string) int {
	if fault == lost {
		return j.feed.tokens - 1
	}
	return j.feed.tokens
}

func (j *workJudge) finish() error {
	_, err := j.completion.Unfinished(nil)
	return errors.Join(append(j.leases.Check(), err)...)
}
