package clock

import (
	"time"

	"golang.org/x/sys/unix"
)

// hostUptime returns the time since the boot, including suspensions, or 0 if that is unknown.
func hostUptime() time.Duration {
	var t unix.Timespec
	if unix.ClockGettime(unix.CLOCK_BOOTTIME, &t) != nil {
		return 0
	}
	return time.Duration(t.Nano())
}
