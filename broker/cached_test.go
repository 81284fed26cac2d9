package broker

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/internal/replica"
)

func TestAStartThatResolvesLateIsNotCachedIfItIsOnDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1)
		for range 2 * replica.DefaultTailBytes / (512 << 10) {
			f.publish("a.b", strings.Repeat("x", 512<<10))
		}
		time.Sleep(5 * time.Second) // until retention has run, nothing counts as cached
		for range 20 {              // the background scan may finish before Subscribe returns
			s := f.subscribe("-100", "a.*")
			if synctest.Wait(); s.Cached() {
				t.Fatal("got Cached, but the next Pull reads from disk")
			}
		}
	})
}
