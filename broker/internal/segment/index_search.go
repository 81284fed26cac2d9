package segment

import (
	"encoding/binary"
	"sort"
)

// A binary search of a sealed index touches a page per step, and each may have to be read from disk. These searches
// begin at an estimate instead, and so stay within a page or two.

// sparsePostings is the average number of records per topic up to which a place in the postings can be estimated.
const sparsePostings = 64

// searchNear is [sort.Search] in steps that grow with the distance from a guess.
func searchNear(n, guess int, f func(int) bool) int {
	lo, hi := 0, n
	for at, step := min(guess, n-1), 1; lo <= at && at < hi; step *= 4 {
		if f(at) {
			hi, at = at, at-step
		} else {
			lo, at = at+1, at+step
		}
	}
	return lo + sort.Search(hi-lo, func(i int) bool { return f(lo + i) })
}

// guessPlace estimates where an id is in the directory. Ids are hashes, so they are spread evenly.
func (x *Index) guessPlace(id TopicID) int {
	n := int64(x.topics())
	want := int64(binary.BigEndian.Uint32(id[:]))
	at := want * n >> 32
	if n > 0 {
		at += (want - int64(binary.BigEndian.Uint32(x.idAt(int(at))))) * n >> 32
	}
	return int(max(0, at))
}

// guessPosting estimates where an owner's postings begin in a sealed index. The owner that is found at one estimate
// corrects the next.
func (x *Index) guessPosting(l postings, owner uint32) int {
	n, topics := int64(x.Len()), int64(x.topics())
	at := int64(owner) * n / topics
	for range 3 {
		at = max(0, min(at, n-1))
		off := int64(owner) - int64(x.peek(x.owners, min(int(x.peek(l.numbers, int(at))), x.Len()-1)))
		if at += max(-topics, min(off, topics)) * n / topics; -1 <= off && off <= 1 {
			break
		}
	}
	return int(max(0, at))
}

// searchPostings is [Index.bound] for a mapped file, without the verification of the result.
func (x *Index) searchPostings(l postings, owner uint32, number int) int {
	reached := func(at int) bool {
		n := int(x.peek(l.numbers, at))
		if n >= x.Len() {
			panic(parityFault{}) // damaged since it was opened
		}
		by := x.peek(x.owners, n)
		return by > owner || by == owner && n >= number
	}
	if x.Len() == 0 || x.Len() > sparsePostings*x.topics() {
		return sort.Search(x.Len(), reached)
	}
	return searchNear(x.Len(), x.guessPosting(l, owner), reached)
}
