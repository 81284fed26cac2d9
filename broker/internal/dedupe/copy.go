package dedupe

// Copy duplicates a table that is in use. It shares the table's entries, which never change.
type Copy struct {
	IDs *IDs // has no index: call [IDs.Retain] before [IDs.Find]

	source *IDs
	added  uint64 // of the source at the start
}

// StartCopy copies the table's contents. The caller's lock is held.
func (d *IDs) StartCopy() *Copy { return &Copy{IDs: d.from(d.ring.head), source: d, added: d.added} }

func (d *IDs) from(place int) *IDs { return &IDs{ring: d.ring.from(place)} }

// Finish brings the copy up to date, and returns the ids added since the start, without an index. It fails if d is
// another table, or has already forgotten some of them. The caller's lock is held.
func (c *Copy) Finish(d *IDs) (recent *IDs, ok bool) {
	if d != c.source || d.added-c.added > uint64(d.ring.len()) {
		return nil, false
	}
	c.IDs = d.from(d.ring.head)
	return d.from(d.ring.end - int(d.added-c.added)), true
}

// Merge adds the ids of a table with later events.
func (d *IDs) Merge(later *IDs) {
	for s := range later.ring.all() {
		d.Add(s)
	}
}

// Retain returns a new table with only the ids of the given epochs.
func (d *IDs) Retain(epochs map[uint64]bool) *IDs {
	var kept ring
	for s := range d.ring.all() {
		if epochs[s.Epoch] {
			kept.push(s)
		}
	}
	return &IDs{ring: kept, byKey: newIndex(&kept, kept.end)}
}
