package attemptlog

import "os"

const rewriteSuffix = ".tmp"

// rewrite is a replacement of the file that is being written.
type rewrite struct {
	*file
	queue    []record // a snapshot, and then the changes since
	erasures uint64   // that the snapshot reflects
}

// total returns the size that the replacement will have, at most.
func (r *rewrite) total() int64 { return r.size + sizeOf(r.queue) }

// advance writes queued records until they exceed a number of bytes.
func (r *rewrite) advance(budget int64) error {
	n := 0
	for ; n < len(r.queue) && budget > 0; n++ {
		budget -= r.queue[n].size()
	}
	err := r.append(r.queue[:n])
	clear(r.queue[:n])
	r.queue = r.queue[n:]
	return err
}

func (r *rewrite) discard() {
	r.close()
	_ = os.Remove(r.f.Name()) // if it stays, the next rewrite replaces it
}
