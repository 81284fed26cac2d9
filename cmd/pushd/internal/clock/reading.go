package clock

import (
	"encoding/binary"
	"time"
)

// Reading is what one node's clocks showed.
type Reading struct {
	Node    string // its name
	Storage bool   // it is not an edge node

	Wall  time.Time // its machine's clock
	Time  time.Time // its cluster time
	State State     // of Time; Unknown for releases that send only Wall
	At    time.Time // when that was, by this machine's monotonic clock
}

const (
	wallBytes    = 8 // all that releases up to 0.5 send or accept
	readingBytes = 17
)

// Read returns this node's reading, without Node and Storage.
func (c *Clock) Read() Reading {
	return Reading{State: c.State(), Wall: c.wall(), Time: c.Now(), At: time.Now()}
}

// TakenDuring dates another node's response to a call that began at this node's reading and lasted for a duration. Of
// all instants in the call, it chooses the one at which the two wall clocks are closest. So a slow call never makes
// clocks differ that agree.
func (r Reading) TakenDuring(asked Reading, lasted time.Duration) Reading {
	r.At = asked.At.Add(min(max(r.Wall.Sub(asked.Wall), 0), lasted))
	return r
}

// Encode returns the wire form. If wallOnly is set, that is the form of releases up to 0.5.
func (r Reading) Encode(wallOnly bool) []byte {
	b := binary.LittleEndian.AppendUint64(nil, uint64(r.Wall.UnixNano()))
	if wallOnly {
		return b
	}
	return append(binary.LittleEndian.AppendUint64(b, uint64(r.Time.UnixNano())), byte(r.State))
}

// Decode reads either wire form of a reading that was taken at an instant. It ignores bytes that a later release appends.
func Decode(b []byte, at time.Time) (r Reading, ok bool) {
	if len(b) != wallBytes && len(b) < readingBytes {
		return r, false
	}
	r.Wall, r.At = time.Unix(0, int64(binary.LittleEndian.Uint64(b))), at
	if len(b) >= readingBytes {
		r.Time, r.State = time.Unix(0, int64(binary.LittleEndian.Uint64(b[wallBytes:]))), State(b[readingBytes-1])
	}
	return r, true
}
