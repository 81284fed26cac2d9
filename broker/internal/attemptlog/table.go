package attemptlog

// table holds the histories of all webhooks within the limits.
type table struct {
	histories map[Key]*history
	changed   []*history // since the writer last took the changes

	places       places
	count, bytes int // of all histories
	keep         int // the most attempts of one history; below places.reserved only while the table is nearly full
}

func newTable(p places) *table {
	return &table{histories: map[Key]*history{}, places: p, keep: p.shared}
}

// change returns a webhook's history, which may be new, and notes that the writer has to visit it.
func (t *table) change(key Key) *history {
	h := t.histories[key]
	if h == nil {
		h = &history{key: key, bytes: recordOverhead}
		t.histories[key] = h
		t.bytes += h.bytes
	}
	if !h.changed {
		h.changed, t.changed = true, append(t.changed, h)
	}
	return h
}

// add copies encoded attempts to the end of a history.
func (t *table) add(h *history, url string, attempts []byte) {
	for _, keep := range [...]int{t.places.reserved, t.places.shared} {
		if !t.fills(keep, 7, 8) {
			t.keep = max(t.keep, keep)
		}
	}
	t.account(h, -1)
	for len(attempts) > 0 {
		size := firstSize(attempts)
		h.push(url, attempts[:size])
		h.trim(t.keep)
		attempts = attempts[size:]
	}
	t.account(h, 1)
	if t.fills(t.keep, 1, 1) {
		t.makeRoom()
	}
}

// account adds a history's size to the sums, or subtracts it.
func (t *table) account(h *history, sign int) {
	t.count += sign * h.count
	t.bytes += sign * h.bytes
}

// fills reports whether the table exceeds a fraction of either limit that applies while histories may have keep attempts.
func (t *table) fills(keep, parts, of int) bool {
	most := t.places.total
	if keep > t.places.reserved {
		most = t.places.shared
	}
	return t.count > most*parts/of || t.bytes > maxBytes/of*parts
}

// makeRoom shortens the longest histories. It frees more than is needed, so that it runs rarely.
func (t *table) makeRoom() {
	longest := 0
	for _, h := range t.histories {
		longest = max(longest, h.count)
	}
	t.keep = min(t.keep, max(longest, t.places.reserved))
	for t.fills(t.keep, 31, 32) && t.keep > 0 {
		t.lowerKeep()
		for _, h := range t.histories {
			t.account(h, -1)
			h.trim(t.keep)
			t.account(h, 1)
		}
	}
	for _, h := range t.histories {
		if h.count == t.keep {
			h.release()
		}
	}
}

// lowerKeep takes one step. It stops at the reserved places, where the larger limit begins to apply.
func (t *table) lowerKeep() {
	floor := 0
	if t.keep > t.places.reserved {
		floor = t.places.reserved
	}
	t.keep = max(t.keep-max(t.keep/32, 1), floor)
}

// remove reports whether the webhook had a history.
func (t *table) remove(key Key) bool {
	h := t.histories[key]
	if h == nil {
		return false
	}
	t.account(h, -1)
	delete(t.histories, key)
	h.runs, h.changed = nil, false
	return true
}

// takeChanges returns the records that the file lacks.
func (t *table) takeChanges() (records []record) {
	for _, h := range t.changed {
		if h.changed {
			records, h.changed = h.appendRecords(records, (*run).takeUnsaved), false
		}
	}
	t.changed = nil
	return records
}

// absorb adds the attempts and totals of a table with later ones.
func (t *table) absorb(later *table) {
	for key, from := range later.histories {
		h := t.change(key)
		h.totals.Add(from.totals)
		h.dropped = max(h.dropped, from.dropped)
		for _, r := range from.runs {
			t.add(h, r.url, r.attempts)
		}
	}
}
