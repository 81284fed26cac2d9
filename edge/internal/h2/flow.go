package h2

// inflow is a window for the client's data (RFC 9113 §6.9).
type inflow struct {
	room int32 // bytes that the client may send
	owed int32 // bytes that have been read, and not announced yet
}

// take reports whether the window had room for n bytes.
func (f *inflow) take(n uint32) bool {
	if int64(n) > int64(f.room) {
		return false
	}
	f.room -= int32(n)
	return true
}

// refund returns the increment of a WINDOW_UPDATE after n bytes were read, 0 if none is due.
func (f *inflow) refund(n int) (increment uint32) {
	if f.owed += int32(n); f.owed < refundBytes {
		return 0
	}
	increment = uint32(f.owed)
	f.room, f.owed = f.room+f.owed, 0
	return increment
}

// widen changes a window for the node's data. It returns false if that would overflow.
func widen(window *int32, by int32) bool {
	if int64(*window)+int64(by) > maxWindow {
		return false
	}
	*window += by
	return true
}
