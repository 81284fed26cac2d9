package replica

import (
	"syscall"
	"testing"
	"testing/synctest"
)

func TestAWriteIsRepeatedOnAFullDiskAndBeyondAQuota(t *testing.T) {
	for _, full := range []error{syscall.ENOSPC, syscall.EDQUOT} {
		synctest.Test(t, func(t *testing.T) {
			result := full
			p := New(Options{MakeRoom: func() { result = nil }})
			p.mustWrite(func() error { return result }) // panics if it gives up
			if result != nil {
				t.Errorf("%v: no room was made", full)
			}
		})
	}
}
