package lag

import (
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// timer is a timerfd(2). Go's poller waits for it, so a sleeping goroutine holds no thread.
type timer struct {
	fd   int
	file *os.File // closes fd when it is collected
}

var idleTimers sync.Pool

// sleep is [time.Sleep] with the precision of the kernel's timers. An idle Go program rounds its own up to milliseconds.
func sleep(d time.Duration) {
	if d <= 0 {
		return
	}
	err := sleepOnTimer(d)
	if err != nil {
		time.Sleep(d)
	}
}

func sleepOnTimer(d time.Duration) error {
	t, ok := idleTimers.Get().(*timer)
	if !ok {
		fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
		if err != nil {
			return err
		}
		t = &timer{fd, os.NewFile(uintptr(fd), "timer")}
	}
	defer idleTimers.Put(t)
	err := unix.TimerfdSettime(t.fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(d))}, nil)
	if err != nil {
		return err
	}
	var expirations [8]byte
	_, err = t.file.Read(expirations[:])
	return err
}
