//go:build !linux

package lag

import "time"

// sleep is [time.Sleep].
func sleep(d time.Duration) { time.Sleep(d) }
