package api

import "time"

// Clock returns the cluster's time, or a [protocol.NoLeader] error while the node does not know it.
type Clock func() (time.Time, error)

// Now reads the clock, or the machine's if it is nil.
func (c Clock) Now() (time.Time, error) {
	if c == nil {
		return time.Now(), nil
	}
	return c()
}
