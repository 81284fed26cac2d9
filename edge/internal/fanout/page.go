package fanout

import (
	"context"
	"slices"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/edge/internal/loop"
)

// Pager is a subscriber that takes one page of events instead of a stream.
type Pager interface {
	loop.Owner
	// Name returns its label in metrics.
	Name() string
	// Limit returns the maximum number of events in the page.
	Limit() int
	// Page receives the page or an error. It must end the subscription, if there is one.
	Page(broker.Batch, error)
}

// Deliver passes the result of a read to a pager and counts its events.
func (f *Fanout) Deliver(p Pager, b broker.Batch, err error) {
	if err == nil {
		b, err = Fit(f.memory(), b)
	}
	f.tally(p.Name(), len(b.Items))
	p.Page(b, err)
}

// ReadPage delivers the events that a settled reader has now, and closes the reader. It
// leaves the loop only if it must read from disk.
func (f *Fanout) ReadPage(r Reader, conn loop.ID, p Pager) {
	// A pull of one topic reads all of its page or nothing, so it finds out by itself whether that is cached.
	if s := r.Selectors(); len(s) == 1 && !s[0].Pattern() && subscriptionOf(r) != nil || r.Cached() {
		if b, err := pullCached(r, p.Limit()); err != nil || len(b.Items) > 0 || b.UpToDate {
			r.Close()
			f.deliverPaced(p, conn, b, err)
			return
		}
	}
	f.pageFromDisk(r, conn, p)
}

// pageFromDisk reads one part of the log per job, because it may have to skip millions of
// events while other jobs wait.
func (f *Fanout) pageFromDisk(r Reader, conn loop.ID, p Pager) {
	var b broker.Batch
	limit, complete := p.Limit(), true
	f.loop.Go(loop.Job{
		Owner: p, Conn: conn, Disk: true, Discard: r.Close,
		Work: func() (err error) {
			b, complete, err = pollPart(f.running, r, limit)
			return err
		},
		Done: func(err error) {
			if !complete {
				f.pageFromDisk(r, conn, p)
				return
			}
			r.Close()
			f.deliverPaced(p, conn, b, err)
		},
	})
}

// PollSettled reads the present events. It first waits until this node knows of all
// acknowledged ones, so it must not run on a loop.
func PollSettled(ctx context.Context, r Reader, limit int) (broker.Batch, error) {
	for {
		if b, done, err := pollPart(ctx, r, limit); done {
			return b, err
		}
	}
}

// pollPart is PollSettled for a limited part of the log. done is false if that had only
// events of other topics, and there is more.
func pollPart(ctx context.Context, r Reader, limit int) (b broker.Batch, done bool, err error) {
	b, err = r.Poll(ctx, limit)
	_, exhausted := filterOf(r)
	return b, err != nil || exhausted || b.Older != nil || len(b.Items) > 0 || b.UpToDate || ctx.Err() != nil || r.Arm(func() {}), err
}

// FlushPage stops waiting for events and delivers what the subscription has, even an empty
// page. Its sink must have a pager. If that takes a disk read, the page follows later; a
// second call does not wait for it.
func (s *Subscription) FlushPage() {
	f, p := s.Sink.Fanout(), s.Sink.Pager()
	if r := s.shared; r != nil {
		if r.refresh(); s.shared == r {
			r.page(p, s.seq)
		}
		return
	}
	switch o := s.own; {
	case o.catchUp != nil && len(o.catchUp.items) > 0: // another pull would skip them
		o.page(p)
	case o.reader == nil:
		f.Deliver(p, broker.Batch{Cursor: o.catchUp.cursor}, nil)
	case !o.reader.Cached():
		o.pullFromDisk(p.Limit(), func(b broker.Batch) { f.Deliver(p, lastPage(o.reader, b, p.Limit(), o.catchUp.cursor), nil) })
	default:
		before := o.reader.Cursor()
		b, err := pullCached(o.reader, p.Limit())
		f.Deliver(p, lastPage(o.reader, b, p.Limit(), before), err)
	}
}

// page delivers the chunks from number seq on.
func (r *sharedReader) page(p Pager, seq uint64) {
	b := broker.Batch{Cursor: r.cursor, UpToDate: r.upToDate && !r.ready, Ended: r.topicsEnded && !r.ready}
	for _, k := range r.chunksFrom(seq) {
		b.Items = append(b.Items, k.Items...)
	}
	r.fanout.Deliver(p, lastPage(r.reader, b, p.Limit(), r.cursorAt(seq)), nil)
}

// page delivers the events that have been read.
func (o *ownReader) page(p Pager) {
	g := o.catchUp
	o.fanout().Deliver(p, lastPage(o.reader, broker.Batch{Items: g.items, Cursor: g.after, UpToDate: g.upToDate, Ended: g.topicsEnded}, p.Limit(), g.cursor), nil)
}

// lastPage is cutBatch for a subscription that ends with the page. It counts the ephemeral events that are left out,
// since the next poll cannot get them.
func lastPage(r Reader, b broker.Batch, limit int, before string) broker.Batch {
	page := cutBatch(b, limit, before)
	page.UpToDate = page.UpToDate && (page.Ended || isRecent(r))
	if s := subscriptionOf(r); s != nil {
		s.CountMissedLive(len(ephemeral(nil, b.Items[len(page.Items):])))
	}
	return page
}

// cutBatch limits the number of events in a batch. Gaps do not count: several may have
// the same cursor, and a client must get past them. before is the cursor before the first
// item.
func cutBatch(b broker.Batch, limit int, before string) broker.Batch {
	cut := slices.IndexFunc(b.Items, func(item broker.Item) bool {
		if item.Event != nil {
			limit--
		}
		return limit < 0
	})
	if cut < 0 {
		return b
	}
	b.Items, b.UpToDate, b.Ended, b.Cursor = b.Items[:cut], false, false, before
	for i := range b.Items {
		if at := b.Items[i].Cursor; at != "" {
			b.Cursor = at
		}
	}
	return b
}
