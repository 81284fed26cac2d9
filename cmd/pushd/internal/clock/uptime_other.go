//go:build !linux && !darwin

package clock

import "time"

// hostUptime returns 0, for unknown.
func hostUptime() time.Duration { return 0 }
