package attemptlog

import (
	"slices"

	"github.com/pushd/pushd/protocol"
)

// history is one webhook's totals and latest attempts.
type history struct {
	key     Key
	totals  protocol.WebhookStats
	runs    []run // oldest first; none is empty
	count   int   // of attempts
	bytes   int   // at least what its records take
	dropped int64 // the latest time of a dropped attempt, in Unix nanoseconds; 0: none
	changed bool  // it is in table.changed
}

// run is consecutive attempts at one URL.
type run struct {
	url      string
	attempts []byte // encoded; it grows at its end and shrinks at its start, so a copy of the slice stays valid
	saved    int    // bytes at its start that the writer has taken
	latest   int64  // no attempt in it began later, in Unix nanoseconds
}

// push adds one encoded attempt.
func (h *history) push(url string, attempt []byte) {
	at := firstTime(attempt)
	if len(h.runs) == 0 || !h.runs[len(h.runs)-1].takes(url) {
		h.runs = append(h.runs, run{url: url, latest: at})
		h.bytes += recordOverhead + len(url)
	}
	last := &h.runs[len(h.runs)-1]
	last.attempts = append(last.attempts, attempt...)
	last.latest = max(last.latest, at)
	h.count++
	h.bytes += len(attempt)
}

// trim drops the oldest attempts beyond a number.
func (h *history) trim(keep int) {
	for ; h.count > keep; h.count-- {
		first := &h.runs[0]
		h.dropped = max(h.dropped, firstTime(first.attempts))
		size := firstSize(first.attempts)
		first.attempts, first.saved = first.attempts[size:], max(first.saved-size, 0)
		if h.bytes -= size; len(first.attempts) == 0 {
			h.bytes -= recordOverhead + len(first.url)
			h.runs = slices.Delete(h.runs, 0, 1)
		}
	}
}

// release frees the memory of dropped attempts, which otherwise waits for further attempts.
func (h *history) release() {
	if len(h.runs) > 0 {
		h.runs[0].attempts = slices.Clone(h.runs[0].attempts)
	}
}

// appendRecords appends records with the part of each run that part selects, and then one with the drop time.
func (h *history) appendRecords(dst []record, part func(*run) []byte) []record {
	for i := range h.runs {
		if attempts := part(&h.runs[i]); len(attempts) > 0 {
			dst = append(dst, record{kind: kindAttempts, key: h.key, totals: h.totals, url: h.runs[i].url, attempts: attempts})
		}
	}
	return append(dst, dropRecord(h.key, h.totals, h.dropped))
}

func (r *run) takes(url string) bool { return r.url == url && len(r.attempts) < runBytes }

func (r *run) savedPart() []byte { return r.attempts[:r.saved] }

func (r *run) takeUnsaved() []byte {
	unsaved := r.attempts[r.saved:]
	r.saved = len(r.attempts)
	return unsaved
}
