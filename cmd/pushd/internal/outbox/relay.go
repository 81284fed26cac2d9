package outbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pushd/pushd/protocol"
)

// Options configure a [Relay]. All are required.
type Options struct {
	Database func() (*Database, error) // called for each connection, so that it can read a changed password
	Table    Table
	Publish  PublishFunc
	Interval time.Duration // between polls while there is no backlog
	Timeout  time.Duration // after which PostgreSQL releases the lock of a silent relay; publishing gets 80% of it
	Log      *slog.Logger
}

// Relay moves the rows of one table to pushd.
type Relay struct {
	options      Options
	metrics      metrics
	publisher    publisher
	unanswered   unanswered
	session      *session  // nil while disconnected
	started      bool      // a round has begun, so the database settings are valid
	rejectedAt   time.Time // of the first login in a series of rejected ones
	commitFailed bool
	poll, sweep  scan

	lastError string // "" after a success
	loggedAt  time.Time
}

// New returns a relay, which connects when it runs.
func New(o Options) *Relay {
	return &Relay{
		options: o, publisher: publisher{send: o.Publish, size: protocol.MaxBatchEvents}, unanswered: unanswered{}, sweep: scan{sweeps: true},
	}
}

// Run relays until ctx ends, and finishes the round in progress. It returns an error only if the database rejects the
// settings at startup, or later the login for longer than the timeout. All other failures are retried with backoff.
func (r *Relay) Run(ctx context.Context) error {
	defer r.disconnect()
	for backoff := firstBackoff; ctx.Err() == nil; {
		more, err := false, r.connect(ctx)
		if err == nil {
			more, err = r.step(ctx)
		}
		if fatal := r.fatal(err); fatal != nil && ctx.Err() == nil {
			return fatal
		}
		r.report(err)
		wait := r.options.Interval
		if isDenial(err) {
			backoff = min(backoff, maxDenialBackoff)
		}
		if err != nil {
			wait, backoff = backoff/2+rand.N(backoff/2), min(2*backoff, maxBackoff)
		} else {
			backoff = firstBackoff
		}
		if more {
			continue
		}
		select {
		case <-ctx.Done():
		case <-time.After(wait):
		}
	}
	return nil
}

// fatal returns the error that ends the relay, or nil. A password from a flag or a variable changes only with a restart.
func (r *Relay) fatal(err error) error {
	switch {
	case !r.started:
		return asSettingsError(err)
	case !isRejectedLogin(err):
		r.rejectedAt = time.Time{}
	case r.rejectedAt.IsZero():
		r.rejectedAt = time.Now()
	case time.Since(r.rejectedAt) > r.options.Timeout:
		return fmt.Errorf("%w\nrestart the relay with the new credentials", err)
	}
	return nil
}

func (r *Relay) connect(ctx context.Context) error {
	if r.session != nil {
		return nil
	}
	database, err := r.options.Database()
	if err != nil {
		return err
	}
	conn, err := pgx.ConnectConfig(ctx, database.config)
	if err != nil {
		return database.explain(err)
	}
	ctx, cancel := context.WithTimeout(ctx, r.options.Timeout)
	defer cancel()
	r.session, r.poll.handled, r.sweep.handled = newSession(conn, r.options.Table, database.searchPath), 0, 0
	if err := r.session.checkTable(ctx); err != nil {
		return r.abort("check", err)
	}
	r.options.Log.Info("connected", "host", database.config.Host, "database", database.config.Database, "table", r.options.Table)
	return nil
}

func (r *Relay) disconnect() {
	if r.session != nil {
		ctx, cancel := context.WithTimeout(context.Background(), connectTimeout)
		defer cancel()
		_ = r.session.conn.Close(ctx) // the socket is closed regardless
		r.session = nil
	}
}

// abort handles a database error. Closing the connection rolls back, and finds the new primary after a failover.
func (r *Relay) abort(action string, err error) error {
	r.disconnect()
	return fmt.Errorf("%s %s: %w", action, r.options.Table, err)
}

// step polls, and sweeps if denied rows hide others. more reports whether the next step can make progress immediately.
func (r *Relay) step(ctx context.Context) (more bool, err error) {
	more, err = r.round(context.WithoutCancel(ctx), &r.poll)
	if err == nil {
		return more, nil
	}
	r.poll.handled = 0
	if !more || !isDenial(err) || ctx.Err() != nil || time.Now().Before(r.sweep.due) {
		return false, err
	}
	sweeping, failure := r.round(context.WithoutCancel(ctx), &r.sweep)
	if failure != nil {
		return false, failure
	}
	return sweeping, err
}

// round runs one transaction. more reports whether a backlog remains.
func (r *Relay) round(ctx context.Context, s *scan) (more bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*r.options.Timeout)
	defer cancel()
	// This deadline precedes the loss of the lock, so a relay that was frozen does not go on with stale rows.
	publishing, stop := context.WithTimeout(ctx, r.options.Timeout*4/5)
	defer stop()
	b, err := r.take(ctx, s, r.session.read)
	if isContentError(err) {
		if _, err = r.session.conn.Exec(ctx, "ROLLBACK"); err == nil {
			b, err = r.take(ctx, s, r.session.readEach)
		}
	}
	if err != nil {
		return false, r.abort("read", err)
	}
	rows := b.rows
	if !s.sweeps {
		r.metrics.oldest.Store(&b.oldest)
	}
	r.unanswered.restore(rows)
	unpublished := r.publisher.publish(publishing, rows)
	r.unanswered.record(rows)
	contended := !b.locked && !b.oldest.IsZero()
	if !s.sweeps && !contended {
		r.unanswered.prune(rows, b.more)
		unpublished = cmp.Or(unpublished, firstDenial(rows))
		r.metrics.setBlocked(unpublished)
	}
	settled, skipped, err := r.session.lockSettled(ctx, rows)
	if err == nil {
		err = r.commit(ctx, settled)
	}
	if err != nil {
		return false, r.abort("update", err)
	}
	r.count(settled)
	repeats := !s.sweeps && unpublished == nil && skipped && len(settled) == 0 // an immediate poll would find the same rows held
	return !contended && s.advance(rows, b.more, time.Now()) && !repeats, unpublished
}

// batch is what a round has to publish.
type batch struct {
	rows         []row
	locked, more bool
	oldest       time.Time
}

// take begins a transaction and, if it gets the lock, reads the rows of a scan.
func (r *Relay) take(ctx context.Context, s *scan, read func(context.Context, *scan) ([]row, bool, error)) (b batch, err error) {
	if b.locked, b.oldest, err = r.session.begin(ctx, s, r.options.Timeout); err != nil {
		return b, err
	}
	if r.started = true; !b.locked {
		return b, nil
	}
	if b.rows, b.more, err = read(ctx, s); err == nil && s.paging {
		err = r.session.keepOrder(ctx, s.after, b.rows)
	}
	return b, err
}

// commit ends a round. If the content of a row prevents that, the next round with rows commits row by row.
func (r *Relay) commit(ctx context.Context, rows []row) (err error) {
	if r.commitFailed && len(rows) > 0 {
		r.commitFailed = false
		return r.session.commitEach(ctx, rows)
	}
	err = r.session.commit(ctx, rows)
	r.commitFailed = r.commitFailed || isContentError(err)
	return err
}

// count records the outcomes of a committed round.
func (r *Relay) count(rows []row) {
	var published, rejected int64
	var last *row
	for i := range rows {
		if rows[i].published {
			published++
		} else if rows[i].rejected != nil {
			rejected, last = rejected+1, &rows[i]
		}
	}
	r.metrics.published.Add(published)
	r.metrics.rejected.Add(rejected)
	if last != nil {
		r.options.Log.Warn("rows were rejected; see their error column", "rows", rejected, "seq", last.seq, "err", last.reason())
	}
}

func (r *Relay) report(err error) {
	if err == nil {
		if r.lastError != "" {
			r.options.Log.Info("relay recovered")
		}
		r.lastError = ""
		r.metrics.lastSuccess.Store(time.Now().Unix())
		return
	}
	r.metrics.errors.Add(1)
	if err.Error() != r.lastError || time.Since(r.loggedAt) >= logPeriod {
		r.lastError, r.loggedAt = err.Error(), time.Now()
		log := r.options.Log
		if blocked, ok := errors.AsType[*blockedError](err); ok && blocked.remedy(r.options.Table) != "" {
			log = log.With("remedy", blocked.remedy(r.options.Table))
		}
		log.Warn("relay failed; retrying", "err", r.lastError)
	}
}
