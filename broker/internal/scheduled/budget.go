package scheduled

// Budget bounds a list of items. The last item may exceed the bytes, so that an event of any size fits.
type Budget struct{ Events, Bytes int }

// IsSpent reports whether no further item fits.
func (b Budget) IsSpent() bool { return b.Events <= 0 || b.Bytes <= 0 }

// Take deducts an item, unless the budget is spent.
func (b *Budget) Take(item *Item) bool {
	if b.IsSpent() {
		return false
	}
	b.Events--
	b.Bytes -= item.Size()
	return true
}
