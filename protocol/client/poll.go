package client

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/sleep"
	"github.com/pushd/pushd/protocol/wire"
)

var errEmptyPage = errors.New("the server returned an empty response instead of a page")

// poller asks again and again: at once after events, otherwise after a pause, or
// with the waiting done by the server.
type poller struct {
	sub   *Subscription
	pages int
	idle  bool // the last page had all there is
}

func (p *poller) next(ctx context.Context) (batch, error) {
	s := p.sub
	var wait time.Duration
	switch {
	case p.pages == 0: // answered at once, so that a start such as latest becomes a cursor
	case s.via == LongPoll:
		wait = min(s.client.options.PingInterval, longestPoll)
		if s.options.OnPresence != nil {
			wait = min(wait, presenceEvery)
		}
	case p.idle && !sleep.For(ctx, s.options.PollEvery):
		return batch{}, ctx.Err()
	}
	b, err := s.readPage(ctx, wait)
	p.pages++
	p.idle = len(b.messages) == 0 && !b.behind
	b.probing = s.via == LongPoll && wait == 0
	if err != nil || s.options.Presence == nil || s.options.OnPresence == nil {
		return b, err
	}
	for _, topic := range s.options.Topics { // pages don't tell who is there
		list, err := s.client.Presence(ctx, topic, "", protocol.MaxPageMembers)
		if err != nil {
			return b, err
		}
		b.messages = append(b.messages, firstMembers([]protocol.PresenceList{list})...)
	}
	return b, nil
}

func (p *poller) close() {}

// readPage reads what comes next by a plain request. The server may wait for it.
func (s *Subscription) readPage(ctx context.Context, wait time.Duration) (b batch, err error) {
	v := s.query()
	v.Set("limit", "1000")
	if wait > 0 {
		v.Set("wait", wait.String())
	}
	body, err := s.client.ask(ctx, s.client.timeout(s.failures)+wait, s.client.Server(), request{method: http.MethodGet, path: "/v1/events?" + v.Encode(), subscribes: true})
	if err != nil {
		return b, err
	}
	if len(body) == 0 {
		return b, errEmptyPage
	}
	var page wire.Page
	if err := parse(body, &page); err != nil {
		return b, err
	}
	b, err = pageBatch(&page)
	b.behind = !page.UpToDate && page.Cursor != s.cursor && s.filter.matcher != nil
	return b, err
}

// pageBatch puts a page's gaps before its events.
func pageBatch(page *wire.Page) (batch, error) {
	b := batch{cursor: page.Cursor, ended: page.Ended}
	for i := range page.Gaps {
		b.messages = append(b.messages, message{gap: &page.Gaps[i]})
	}
	for i := range page.Events {
		m, err := eventMessage(&page.Events[i])
		if err != nil {
			return b, err
		}
		b.messages = append(b.messages, m)
	}
	return b, nil
}

func eventMessage(v *wire.Envelope) (message, error) {
	event, err := newEvent(v)
	return message{event: &event, cursor: v.Cursor}, err
}
