package paging

import "runtime/debug"

const (
	smallLoads = 16       // misses in one file after which a step is taken for a scan, and its loads grow
	wideBytes  = 64 << 10 // take a disk about as long to transfer as to find
)

// Miss is a page that a step needs, and that is not in memory.
type Miss struct {
	file *File
	page int
}

// Attempt runs step. It returns nil if step has returned, and otherwise the page at which it gave up.
//
// The goroutine's panic-on-fault flag tells [Guard] that it is inside an attempt, so no caller in between needs a
// parameter for that.
func Attempt(step func()) (miss *Miss) {
	before := debug.SetPanicOnFault(true)
	defer func() {
		debug.SetPanicOnFault(before)
		if r := recover(); r != nil {
			if miss, _ = r.(*Miss); miss == nil {
				panic(r)
			}
		}
	}()
	step()
	return nil
}

// Guard runs an access to mapped files, and reports whether it ended without a memory fault, or a panic that has an
// Addr method like one. Outside an [Attempt], it waits for missing pages and repeats the access.
func Guard(access func()) (intact bool) {
	for {
		intact, miss := guard(access)
		if miss == nil {
			return intact
		}
		miss.file.waits.Add(1)
		miss.file.load(miss.page, miss.file.widePages(), nil)
	}
}

func guard(access func()) (intact bool, miss *Miss) {
	nested := debug.SetPanicOnFault(true)
	defer func() {
		if debug.SetPanicOnFault(nested); intact {
			return
		}
		r := recover()
		miss, _ = r.(*Miss)
		if _, fault := r.(interface{ Addr() uintptr }); r != nil && !fault && (miss == nil || nested) {
			panic(r)
		}
	}()
	access()
	return true, nil
}

// Scope records whether a goroutine is inside an [Attempt].
type Scope bool

// CurrentScope returns the scope of the calling goroutine.
func CurrentScope() Scope {
	inside := debug.SetPanicOnFault(false)
	debug.SetPanicOnFault(inside)
	return Scope(inside)
}

// Call calls visit from inside a [Guard] as if from the scope, so that the guard never interrupts and repeats it.
func (s Scope) Call(visit func(int) bool, i int) bool {
	before := debug.SetPanicOnFault(bool(s))
	more := visit(i)
	debug.SetPanicOnFault(before)
	return more
}

// Loader loads the pages that one step misses. It reads single pages for a search, and ever larger blocks of a file in
// which the step keeps missing, since each miss repeats the step. The zero value is ready.
type Loader struct {
	Wide bool // even the first loads are blocks, because later steps will need the neighbouring pages

	misses map[*File]int
	buf    []byte // reused, since a read can miss dozens of pages
}

// Load waits until a page is in memory.
func (l *Loader) Load(m *Miss) {
	pages := l.blockPages(m.file)
	if l.misses == nil {
		l.misses = map[*File]int{}
	}
	l.misses[m.file]++
	l.buf = m.file.load(m.page, pages, l.buf)
}

// Prefetch starts the read that Load would make, and does not wait for it.
func (l *Loader) Prefetch(m *Miss) {
	from, to := m.file.block(m.page, l.blockPages(m.file))
	adviseNeeded(m.file.bytes[from:to])
}

// blockPages returns the size of the next load from a file.
func (l *Loader) blockPages(f *File) int {
	pages := 1
	if l.Wide {
		pages = f.widePages()
	}
	for n := l.misses[f]; n >= smallLoads && pages < groupPages; n-- {
		pages *= 2
	}
	return pages
}

func (f *File) widePages() int { return max(1, wideBytes>>f.pageShift) }
