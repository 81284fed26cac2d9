package outbox

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

// PublishFunc has the contract of [client.Client.PublishBatch]. It must not wait for a full topic.
type PublishFunc func(context.Context, []client.Event) ([]protocol.Published, error)

// publisher sends rows in order. The error of a batch may concern the request rather than an event (its size, for
// example), so a row is rejected only after it has failed alone.
type publisher struct {
	send PublishFunc
	size int // of the next batch: 1 after an error, doubled after a success
}

// publish records the outcome in each row. After an error or maxDenials, the remaining rows have none.
func (p *publisher) publish(ctx context.Context, rows []row) error {
	pending := make([]*row, 0, len(rows))
	for i := range rows {
		if !rows[i].hasOutcome() {
			pending = append(pending, &rows[i])
		}
	}
	for denials := 0; len(pending) > 0 && denials < maxDenials; {
		n := min(p.size, len(pending))
		stored, err := p.sendRows(ctx, pending[:n])
		if pending = pending[stored:]; err == nil || n > 1 && ctx.Err() == nil {
			continue
		}
		r := pending[0]
		switch cause, _ := errors.AsType[*protocol.Error](err); {
		case n == 1 && rejection(err) != nil:
			r.rejected, pending = rejection(err), pending[1:]
		case n == 1 && concernsTopic(err):
			pending, denials = deny(pending, r.event.Topic, cause), denials+1
		default:
			return &blockedError{r.seq, r.event.Topic, err}
		}
	}
	return nil
}

// sendRows returns how many of the first rows were published.
func (p *publisher) sendRows(ctx context.Context, rows []*row) (int, error) {
	events := make([]client.Event, len(rows))
	for i, r := range rows {
		events[i] = r.event
	}
	stored, err := p.send(ctx, events)
	for i := range stored {
		rows[i].published = true
	}
	if p.size = min(2*p.size, protocol.MaxBatchEvents); err != nil {
		p.size = 1
	}
	return len(stored), err
}

// deny removes the rows of a topic from pending.
func deny(pending []*row, topic string, cause *protocol.Error) []*row {
	return slices.DeleteFunc(pending, func(r *row) bool {
		if r.event.Topic == topic {
			r.denied = cause
		}
		return r.denied != nil
	})
}

// firstDenial returns the error of the first denied row, or nil.
func firstDenial(rows []row) error {
	for i := range rows {
		if r := &rows[i]; r.denied != nil {
			return &blockedError{r.seq, r.event.Topic, r.denied}
		}
	}
	return nil
}

// isDenial reports whether an error holds up only one topic.
func isDenial(err error) bool {
	blocked, ok := errors.AsType[*blockedError](err)
	return ok && concernsTopic(blocked.cause)
}

// concernsTopic reports whether pushd refuses an event's topic for now, and may accept others.
func concernsTopic(err error) bool {
	code := protocol.CodeOf(err)
	return code == protocol.Forbidden || code == protocol.BacklogFull || code == protocol.MemoryFull
}

// rejection returns the reason if a single event failed because of its content. That is the default for
// pushd's client errors; the exceptions concern the credentials, the route or the cluster.
func rejection(err error) *protocol.Error {
	e, ok := errors.AsType[*protocol.Error](err)
	if !ok {
		if strings.Contains(err.Error(), "the server returned 413") { // other responses of a proxy say nothing about the row
			return protocol.PayloadTooLarge.Errorf("a proxy in front of pushd rejected the row's size")
		}
		return nil
	}
	switch status := e.Code.Status(); status {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusRequestTimeout,
		http.StatusTooManyRequests, http.StatusRequestHeaderFieldsTooLarge:
		return nil
	default:
		if status >= http.StatusInternalServerError || e.RetryAfter > 0 || e.Code == protocol.UpgradePending {
			return nil
		}
		return e
	}
}

// blockedError is the failure of the row that later rows wait for.
type blockedError struct {
	seq   int64
	topic string
	cause error
}

func (e *blockedError) Error() string {
	return fmt.Sprintf("publish row %d to %s: %v", e.seq, protocol.Quote(e.topic), e.cause)
}

// remedy returns what an operator must do, or "" if the failure is not specific to the row.
func (e *blockedError) remedy(table Table) string {
	switch protocol.CodeOf(e.cause) {
	case protocol.Forbidden:
		return fmt.Sprintf("later rows of this topic are waiting; grant the relay pub on %s, or skip the row: UPDATE %s SET error = 'skipped' WHERE seq = %d", e.topic, table, e.seq)
	case protocol.BacklogFull:
		return "later rows of this topic are waiting for its consumers; 'pushctl consumers ls' shows which one lags"
	case protocol.MemoryFull:
		return "rows of new topics and scheduled rows are waiting for memory; 'pushctl cluster status' names the node"
	}
	return ""
}
