package oracle

import "fmt"

// Reader checks what one reader gets of topics that it reads from their
// beginning, on whichever nodes.
type Reader struct {
	Ledger *Ledger
	Kept   map[string]uint64 // how many of a topic's events retention keeps; a topic that is not named keeps all
	Batch  uint64            // as many events may be stored that are not acknowledged yet

	last map[string]uint64 // by topic
}

// Event takes the next event: it must be the one after the last, or for the first
// one of a topic the earliest that is kept.
func (r *Reader) Event(e Event) error {
	want := r.last[e.Topic] + 1
	if want == 1 && e.Offset > 1 && r.Kept[e.Topic] > 0 {
		if err := r.lost(e.Topic, 1, e.Offset-1); err != nil {
			return err
		}
	} else if e.Offset != want {
		return fmt.Errorf("a reader got offset %d of %s where %d was next", e.Offset, e.Topic, want)
	}
	r.pass(e.Topic, e.Offset)
	return r.Ledger.Seen(e)
}

// Gap takes word of lost events: they must be exactly those that the reader
// lacks, and too many for the topic to keep. A reader that has had nothing yet
// began at the earliest event that was kept then, which may have been removed since.
func (r *Reader) Gap(topic string, from, to uint64) error {
	want := r.last[topic] + 1
	if len(r.last) == 0 && from > 1 {
		want = from
	}
	if from != want || to < from {
		return fmt.Errorf("a reader was told that offsets %d to %d of %s are gone where %d was next", from, to, topic, want)
	}
	if err := r.lost(topic, from, to); err != nil {
		return err
	}
	r.pass(topic, to)
	return nil
}

// lost checks that retention may have removed events.
func (r *Reader) lost(topic string, from, to uint64) error {
	if last, kept := r.Ledger.Last(topic)+r.Batch, r.Kept[topic]; kept == 0 || to+kept > last {
		return fmt.Errorf("offsets %d to %d of %s are gone, which has %d events at most and keeps %d (0: all)", from, to, topic, last, kept)
	}
	return nil
}

func (r *Reader) pass(topic string, offset uint64) {
	if r.last == nil {
		r.last = map[string]uint64{}
	}
	r.last[topic] = offset
}
