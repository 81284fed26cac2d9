package attemptlog

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"
	"weak"

	"github.com/pushd/pushd/protocol"
)

func TestAttemptsAndTotalsSurviveRestarts(t *testing.T) {
	inNode(t, func(t *testing.T, n *node) {
		for round := range 4 {
			n.deliver(ann, numbered(400*round, 400*round+400)...)
			n.restart()
		}
		n.want(ann, true, numbered(600, 1600)...)
		n.want(Key{ID: ann.ID, Created: 9}, false)
		if got := n.Totals(ann).Attempts; got != 1600 {
			t.Errorf("got a total of %d, want 1600", got)
		}
	})
}

func TestACrashLosesTwoSecondsAtMostAndIsRemembered(t *testing.T) {
	inNode(t, func(t *testing.T, n *node) {
		n.deliver(ann, "saved")
		time.Sleep(1900 * time.Millisecond)
		n.deliver(ann, "lost")
		n.crash()
		n.want(ann, true, "saved")
		n.restart() // before the loss has a date
		n.DateLoss(time.Now())
		n.restart()
		n.want(ann, true, "saved")
		n.want(bob, true)
		n.want(Key{ID: "wh_later", Created: time.Now().UnixNano() + 1}, false)
		time.Sleep(time.Second)
		n.deliver(ann, numbered(0, reservedAttempts)...)
		n.want(ann, true, numbered(0, reservedAttempts)...)
	})
}

func TestACrashRightAfterAStartIsALoss(t *testing.T) {
	inNode(t, func(t *testing.T, n *node) {
		n.restart()
		n.deliver(ann, "lost")
		n.crash()
		n.want(ann, true)
	})
}

func TestAMissingFileIsALoss(t *testing.T) {
	inNode(t, func(t *testing.T, n *node) {
		n.Close()
		if err := os.Remove(n.path); err != nil {
			t.Fatal(err)
		}
		n.open(true)
		n.want(ann, true)
	})
}

func TestDamageCostsOnlyTheRecordsThatItHits(t *testing.T) {
	inNode(t, func(t *testing.T, n *node) {
		for _, id := range []string{"first", "second", "third"} {
			n.deliver(ann, id)
			time.Sleep(2 * time.Second)
		}
		n.Close()
		n.reopenWith(bytes.Replace(n.file(), []byte("second"), []byte("sXcond"), 1))
		n.deliver(ann, "fourth")
		n.restart()
		n.want(ann, true, "first", "third", "fourth")
		n.wantOnDisk("sXcond", false)
	})
}

func TestAFullDiskCostsNothingIfItEndsBeforeTheStop(t *testing.T) {
	inNode(t, func(t *testing.T, n *node) {
		n.full.Store(true)
		n.deliver(ann, "a")
		time.Sleep(60 * time.Hour)
		n.want(ann, false, "a")
		n.full.Store(false)
		time.Sleep(retryPeriod + flushPeriod)
		n.wantOnDisk(ann.ID, true)
		n.restart()
		n.want(ann, false, "a")
		n.full.Store(true)
		n.deliver(ann, "b")
		n.restart()
		n.want(ann, true, "a")
	})
}

func TestAFailedWriteIsRepaired(t *testing.T) {
	inNode(t, func(t *testing.T, n *node) {
		n.writer.current.close()
		n.deliver(ann, "a")
		time.Sleep(retryPeriod + 2*flushPeriod)
		n.crash()
		n.want(ann, true, "a")
	})
}

func TestAFileThatCannotBeOpenedYetIsLoadedLater(t *testing.T) {
	inNode(t, func(t *testing.T, n *node) {
		n.deliver(ann, "before")
		n.Close()
		must := func(err error) {
			if err != nil {
				t.Fatal(err)
			}
		}
		must(os.Rename(n.path, n.path+".away"))
		must(os.Mkdir(n.path, 0o700))
		n.open(true)
		n.deliver(ann, "meanwhile")
		n.want(ann, true, "meanwhile")
		must(os.Remove(n.path))
		must(os.Rename(n.path+".away", n.path))
		time.Sleep(2 * retryPeriod)
		n.restart()
		n.want(ann, false, "before", "meanwhile")
		if got := n.Totals(ann).Attempts; got != 2 {
			t.Errorf("got a total of %d, want 2", got)
		}
	})
}

func TestAHungDiskHoldsUpOnlyTheStopAndBriefly(t *testing.T) {
	inNode(t, func(t *testing.T, n *node) {
		n.Close()
		hung := make(chan struct{})
		n.Log = Open(Options{Path: n.path, places: n.places, Log: slog.New(slog.DiscardHandler), Spare: func() int64 {
			<-hung
			return 1 << 40
		}})
		for _, id := range numbered(0, 5000) {
			n.deliver(ann, id)
			time.Sleep(time.Second)
		}
		n.want(ann, true, numbered(4000, 5000)...)
		began := time.Now()
		if n.Close(); time.Since(began) != closeTimeout {
			t.Errorf("closing took %v, want %v", time.Since(began), closeTimeout)
		}
		close(hung)
		synctest.Wait()
		n.open(true)
		n.want(ann, true)
	})
}

func TestErasedAttemptsLeaveTheDiskEvenIfItIsFull(t *testing.T) {
	for _, full := range []bool{false, true} {
		inNode(t, func(t *testing.T, n *node) {
			carl := Key{ID: "wh_carl"}
			n.deliver(ann, "of-ann")
			n.deliver(bob, "of-bob")
			n.deliver(carl, "of-carl")
			n.restart()
			n.full.Store(full)
			for _, key := range []Key{ann, carl} {
				n.Erase([]Key{key})
				n.want(key, false)
				time.Sleep(erasePeriod + 2*flushPeriod)
				n.wantOnDisk(strings.TrimPrefix(key.ID, "wh_"), false)
			}
			n.full.Store(false)
			n.restart()
			n.want(bob, false, "of-bob")
		})
	}
}

func TestAFileOfANewerVersionIsNeitherReadNorChanged(t *testing.T) {
	inNode(t, func(t *testing.T, n *node) {
		n.deliver(ann, "newer")
		n.Close()
		newer := append(appendHeader(nil, version+1), n.file()[headerSize:]...)
		n.reopenWith(newer)
		n.deliver(ann, "now")
		time.Sleep(time.Minute)
		n.want(ann, true, "now")
		if n.Close(); !bytes.Equal(n.file(), newer) {
			t.Error("the file has changed")
		}
	})
}

// fail adds large attempts to each of some webhooks.
func fail(l *Log, webhooks, each int, id string) {
	text := strings.Repeat("x", maxText)
	for i := range webhooks {
		for range each {
			l.Add(Key{ID: fmt.Sprint("wh_", i)}, &Attempt{EventID: id, Error: text, Response: text}, protocol.WebhookStats{})
		}
	}
}

func TestAttemptsAreSavedDuringARewrite(t *testing.T) {
	for _, crashAfter := range []int{1, 6} {
		inNode(t, func(t *testing.T, n *node) {
			fail(n.Log, 7, reservedAttempts, "large")
			n.deliver(bob, "of-bob")
			time.Sleep(1500 * time.Millisecond)
			n.Erase([]Key{bob})
			for _, id := range numbered(0, crashAfter) {
				n.deliver(ann, id)
				time.Sleep(1100 * time.Millisecond)
			}
			n.wantOnDisk("of-bob", crashAfter == 1)
			n.crash()
			n.want(ann, true, numbered(0, crashAfter)...)
		})
	}
}

func TestTheFileStaysSmallUnderSteadyLoad(t *testing.T) {
	inNode(t, func(t *testing.T, n *node) {
		for range 60 {
			n.deliver(ann, numbered(0, 1500)...)
			if time.Sleep(flushPeriod); n.diskBytes() > 2*minRewrite {
				t.Fatalf("got %d bytes on the disk, want at most %d", n.diskBytes(), 2*minRewrite)
			}
		}
		n.restart()
		n.want(ann, true, numbered(500, 1500)...)
	})
}

func TestTheDiskIsBoundedAtAnyRate(t *testing.T) {
	if testing.Short() {
		t.Skip("writes half a gigabyte")
	}
	inNode(t, func(t *testing.T, n *node) {
		for round, each := range []int{1000, 1000, 100, 100, 100, 1000, 1000, 1000} {
			fail(n.Log, 40, each, fmt.Sprint(round))
			if time.Sleep(flushPeriod); n.diskBytes() > maxDiskBytes || n.size() > maxBytes+recordOverhead {
				t.Fatalf("round %d: got %d bytes on the disk and %d in memory", round, n.diskBytes(), n.size())
			}
		}
		n.restart()
		if got := n.Find(Key{ID: "wh_0"}, &protocol.WebhookAttemptQuery{Limit: 1}); got.Lost == Undated || got.Attempts[0].EventID != "7" {
			t.Errorf("got the loss %d and the event %s, want none and 7", got.Lost, got.Attempts[0].EventID)
		}
	})
}

func TestALateWebhookGetsItsShareOfAFullLog(t *testing.T) {
	n := &node{t: t, Log: Open(Options{})}
	for i := range 500 {
		for range reservedAttempts {
			n.Add(Key{Created: int64(i)}, &Attempt{}, protocol.WebhookStats{})
		}
	}
	n.deliver(ann, numbered(0, 700)...)
	n.want(ann, false, numbered(0, 700)...)
	if got := n.table.count; got > maxAttempts || got < maxAttempts*7/8 {
		t.Errorf("got %d attempts, want nearly %d", got, maxAttempts)
	}
}

func TestAnAttemptDoesNotKeepItsLogEntryAlive(t *testing.T) {
	l, entry := Open(Options{}), new([1 << 20]byte)
	alive := weak.Make(entry)
	l.Add(ann, &Attempt{EventID: unsafe.String(&entry[0], 8), Topic: unsafe.String(&entry[8], 8)}, protocol.WebhookStats{})
	if runtime.GC(); alive.Value() != nil {
		t.Error("the entry is still in memory")
	}
	runtime.KeepAlive(l)
}

// BenchmarkLoad loads a full log.
func BenchmarkLoad(b *testing.B) {
	path := filepath.Join(b.TempDir(), "attempts")
	l := Open(Options{Path: path, Log: slog.Default()})
	for i := range maxAttempts {
		a := Attempt{URL: "https://a.example/hook", Topic: "customers.1234.orders", EventID: fmt.Sprintf("%026d", i), Offset: uint64(i), At: time.Now(), Status: 200}
		l.Add(Key{ID: fmt.Sprint("wh_", i%400)}, &a, protocol.WebhookStats{})
	}
	l.Close()
	b.ReportAllocs()
	for b.Loop() {
		c, err := load(path, true, defaultPlaces)
		if err != nil || c.table.count != maxAttempts {
			b.Fatalf("got %+v, %v, want a full log", c, err)
		}
		c.file.close()
		b.ReportMetric(float64(c.file.size)/(1<<20), "file-MiB")
	}
}

func TestAnErasureOnAFullDiskKeepsTheOtherWebhooks(t *testing.T) {
	inNode(t, func(t *testing.T, n *node) {
		n.deliver(ann, "of-ann")
		n.deliver(bob, "of-bob")
		n.restart()
		n.full.Store(true)
		n.Erase([]Key{ann})
		time.Sleep(erasePeriod)
		n.wantOnDisk("of-ann", false)
		n.restart()
		n.want(bob, false, "of-bob")
	})
}

func TestATornFileOnAFullDiskKeepsItsAttempts(t *testing.T) {
	inNode(t, func(t *testing.T, n *node) {
		n.deliver(ann, "saved")
		time.Sleep(2 * flushPeriod)
		torn := append(n.file(), marker...)
		n.Close()
		n.full.Store(true)
		n.reopenWith(torn)
		n.restart()
		n.want(ann, true, "saved")
	})
}

func TestAStopDoesNotWaitForALongRewrite(t *testing.T) {
	inNode(t, func(t *testing.T, n *node) {
		fail(n.Log, 7, reservedAttempts, "large")
		n.deliver(bob, "of-bob")
		time.Sleep(1500 * time.Millisecond)
		n.Erase([]Key{bob})
		n.deliver(ann, "last")
		n.restart()
		n.want(ann, false, "last")
		n.want(bob, false, "of-bob") // until the caller erases it again
	})
}
