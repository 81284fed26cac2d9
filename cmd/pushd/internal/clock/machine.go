package clock

import "time"

// Machine has the clocks of the machine that a node runs on.
type Machine struct {
	Wall     func() time.Time     // may jump
	Uptime   func() time.Duration // since the boot, including suspensions; nil: unknown
	Earliest time.Time            // a clock that shows an earlier time was never set; zero: none
}

// Host returns the clocks of this machine.
func Host() Machine {
	m := Machine{Wall: time.Now, Earliest: time.Date(2027, time.January, 1, 0, 0, 0, 0, time.UTC)}
	if hostUptime() > 0 {
		m.Uptime = hostUptime
	}
	return m
}
