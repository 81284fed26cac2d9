//go:build ci

package receivers

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/pushd/pushd/integration/internal/cell"
	"github.com/pushd/pushd/integration/oracle"
)

const (
	maxAttempts = 24
	inText      = "in the rendered text"
)

var errSilentGap = errors.New("tokens are gone, and the application was not told")

// judge takes what an application got to the oracles.
type judge interface {
	got(token string, attempt int) error
	missed(gap cell.Gap) error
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

// orderJudge wants each token once and in order, or an exact gap in its place.
type orderJudge struct {
	feed     *feed
	reader   oracle.Reader
	accepted int
	told     bool // of a gap
}

func newOrderJudge(f *feed) *orderJudge {
	j := &orderJudge{feed: f, reader: oracle.Reader{Ledger: f.ledger}}
	if f.dropped > 0 {
		j.reader.Kept = map[string]uint64{f.topic: uint64(f.kept())}
	}
	_ = j.reader.Event(oracle.Event{Topic: f.topic, ID: "start", Offset: 1}) // applications begin after it
	return j
}

func (j *orderJudge) got(token string, _ int) error {
	if j.feed.dropped > 0 && !j.told {
		return errSilentGap
	}
	err := j.reader.Event(eventOf(j.feed, token))
	if err == nil {
		j.accepted++
	}
	return err
}

func (j *orderJudge) missed(gap cell.Gap) error {
	j.told = true
	return j.reader.Gap(j.feed.topic, gap.From, gap.To)
}

func (j *orderJudge) count() int { return j.accepted }

func (j *orderJudge) countAt(fault string) int {
	if fault == lost {
		return j.feed.middle() - firstToken
	}
	return j.feed.middle() - firstToken + 1
}

func (j *orderJudge) finish() error {
	if j.accepted != j.feed.kept() {
		return fmt.Errorf("got %d tokens, want %d", j.accepted, j.feed.kept())
	}
	return nil
}

// judgeText judges what a component shows.
func judgeText(f *feed, text string) error {
	j := newOrderJudge(f)
	if f.dropped > 0 {
		_ = j.missed(f.gap()) // it is exact
	}
	for token := range strings.FieldsSeq(text) {
		err := j.got(token+" ", 0)
		if err != nil {
			return fmt.Errorf("%s: %w", inText, err)
		}
	}
	return j.finish()
}

// workJudge wants each token at least once, and again only as a later attempt. It wants one gap for those that are gone.
type workJudge struct {
	feed       *feed
	completion oracle.Completion
	leases     oracle.Leases
	seen       map[string]bool
	told       bool // of a gap
}

func newWorkJudge(f *feed) *workJudge {
	j := &workJudge{feed: f, leases: oracle.Leases{MaxAttempts: maxAttempts}, seen: map[string]bool{}}
	for offset := f.firstKept(); offset <= f.last(); offset++ {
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

func (j *workJudge) missed(gap cell.Gap) error {
	if j.told || j.feed.dropped == 0 || gap != j.feed.gap() {
		return fmt.Errorf("got the gap %+v, but %d tokens are gone (already reported: %t)", gap, j.feed.dropped, j.told)
	}
	j.told = true
	return nil
}

func (j *workJudge) count() int { return len(j.seen) }

func (j *workJudge) countAt(fault string) int {
	if fault == lost {
		return j.feed.tokens - 1
	}
	return j.feed.tokens
}

func (j *workJudge) finish() error {
	if j.feed.dropped > 0 && !j.told {
		return errSilentGap
	}
	_, err := j.completion.Unfinished(nil)
	return errors.Join(append(j.leases.Check(), err)...)
}
