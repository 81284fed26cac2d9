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
	"github.com/pushd/pushd/protocol/wire"
)

// PublishFunc has the contract of [client.Client.PublishBatch]. It must not wait for a full topic, and should return
// a [client.BatchError].
type PublishFunc func(context.Context, []client.Event) ([]protocol.Published, error)

// publisher sends rows in order. The error of a batch may concern the request rather than an event (its size, for
// example), so a row is rejected only after it has failed alone.
type publisher struct {
	send PublishFunc
	size int  // of the next batch: 1 after an error, doubled after a success or a denial with results
	wary bool // the last batch ended in such a denial, so the next has one row per topic
}

// publish records the outcome in each row. After an error or maxDenials, the remaining rows have none.
func (p *publisher) publish(ctx context.Context, rows []row) error {
	pending := make([]*row, 0, len(rows))
	for i := range rows {
		if !rows[i].hasOutcome() {
			pending = append(pending, &rows[i])
		}
	}
	for denials := 0; len(pending) > 0 && denials < maxDenials; pending = slices.DeleteFunc(pending, (*row).hasOutcome) {
		batch := p.next(pending)
		stored, results, err := p.sendRows(ctx, batch)
		n, rest := len(batch), batch[stored:]
		switch cause, _ := errors.AsType[*protocol.Error](err); {
		case results != nil:
			deny(pending, settle(rest, results))
			denials++
		case err == nil || n > 1 && ctx.Err() == nil:
		case n == 1 && rejection(err) != nil:
			rest[0].rejected = rejection(err)
		case n == 1 && concernsTopic(err):
			deny(pending, map[string]*protocol.Error{rest[0].event.Topic: cause})
			denials++
		default:
			return &blockedError{rest[0].seq, rest[0].event.Topic, err}
		}
	}
	return nil
}

// next returns the rows of the next batch.
func (p *publisher) next(pending []*row) (batch []*row) {
	if !p.wary {
		return pending[:min(p.size, len(pending))]
	}
	taken := map[string]bool{}
	for _, r := range pending {
		if len(batch) < p.size && !taken[r.event.Topic] {
			batch, taken[r.event.Topic] = append(batch, r), true
		}
	}
	return batch
}

// sendRows returns how many of the first rows were published. If the next was denied, it also returns the results that the
// server has given from there on.
func (p *publisher) sendRows(ctx context.Context, rows []*row) (_ int, results []wire.PublishResult, _ error) {
	events := make([]client.Event, len(rows))
	for i, r := range rows {
		events[i], r.sent = r.event, true
	}
	stored, err := p.send(ctx, events)
	for i := range stored {
		rows[i].published = true
	}
	if partial, ok := errors.AsType[*client.BatchError](err); ok && concernsTopic(err) {
		results = partial.Results
	}
	p.size, p.wary = min(2*p.size, protocol.MaxBatchEvents), results != nil
	if err != nil && results == nil {
		p.size = 1
	}
	return len(stored), results, err
}

// settle marks the rows that were stored, and returns the denied topics. Rows with other errors have to be sent again.
func settle(rows []*row, results []wire.PublishResult) map[string]*protocol.Error {
	causes := map[string]*protocol.Error{}
	for i, result := range results {
		if r := rows[i]; result.Error == nil {
			r.published = true
		} else if cause := result.Error.Err(); concernsTopic(cause) && causes[r.event.Topic] == nil {
			causes[r.event.Topic] = cause
		}
	}
	return causes
}

// deny holds back the unpublished rows of some topics.
func deny(pending []*row, causes map[string]*protocol.Error) {
	for _, r := range pending {
		if !r.published {
			r.denied = causes[r.event.Topic]
		}
	}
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
		return "rows of new topics are waiting for memory; 'pushctl cluster status' names the node"
	}
	return ""
}
