package delivery

import "time"

// throttle limits a recurring message to one per messagePeriod. The zero value allows the first. It is not safe for
// concurrent use.
type throttle struct{ last time.Time }

// allow reports whether the message is due, and if so begins a new period.
func (t *throttle) allow() bool {
	if time.Since(t.last) < messagePeriod {
		return false
	}
	t.last = time.Now()
	return true
}
