package datadir

import (
	"errors"
	"strings"
	"sync"
	"syscall"
	"testing"
)

func TestConcurrentUpdatesAreAllSaved(t *testing.T) {
	d, err := Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			if err := d.Update(func(id *Identity) { id.ClusterID += "x" }); err != nil || d.Current().ClusterID == "" {
				t.Errorf("got %v and %+v, want an updated identity", err, d.Current())
			}
		})
	}
	wg.Wait()
	d.Close()
	if d, err = Open(d.Path); err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if got := d.ClusterID; got != "xxxxxxxx" {
		t.Errorf("got %q, want all 8 updates", got)
	}
}

func TestOnlyAHeldLockIsBlamedOnAnotherProcess(t *testing.T) {
	for errno, want := range map[syscall.Errno]string{
		syscall.EWOULDBLOCK: "held by process 42",
		syscall.ENOLCK:      "does not support locks",
		syscall.ENOSYS:      "does not support locks",
		syscall.EOPNOTSUPP:  "does not support locks",
		syscall.EIO:         syscall.EIO.Error(),
	} {
		err := lockError("/data", "42\n", errno)
		if !strings.Contains(err.Error(), want) || errors.Is(err, errDirInUse) != (errno == syscall.EWOULDBLOCK) {
			t.Errorf("%v: got %q, want %q", errno, err, want)
		}
	}
}
