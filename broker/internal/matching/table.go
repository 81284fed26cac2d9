package matching

import "maps"

// smallTable entries fit into the smallest map.
const smallTable = 8

// table is a map that releases the memory of removed entries, which a Go map keeps. The zero value is empty.
type table[K comparable, V any] struct {
	entries map[K]V
	peak    int // the most entries that the map has had
}

func (t *table[K, V]) put(key K, value V) {
	if t.entries == nil {
		t.entries = map[K]V{}
	}
	t.entries[key] = value
	t.peak = max(t.peak, len(t.entries))
}

func (t *table[K, V]) remove(key K) {
	delete(t.entries, key)
	switch n := len(t.entries); {
	case n == 0:
		*t = table[K, V]{}
	case t.peak > smallTable && n < t.peak/2:
		smaller := make(map[K]V, n)
		maps.Copy(smaller, t.entries)
		t.entries, t.peak = smaller, n
	}
}
