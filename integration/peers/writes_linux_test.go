package peers

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

const (
	writesSection = "writes"

	writesWarm    = 2 * time.Minute // after which every file has turned over
	writesSpan    = 3 * time.Minute
	deletionsSpan = 10 * time.Minute
	storedEvents  = 125_000
)

// BenchmarkWrites measures the bytes that reach the disk of one server, in two consecutive periods. All servers run
// at once, each on a disk of its own.
func BenchmarkWrites(b *testing.B) {
	for _, l := range []writeLoad{largeEvents, topicPerUser, topicPerAnswer} {
		b.Run(l.name, l.measureWrites)
	}
	b.Run(storedAccounts.name, measureDeletions)
	b.Run(agingSection, measureAging)
}

// background runs work that lasts until it is told to stop.
type background struct {
	b       *testing.B
	stopped atomic.Bool
	running sync.WaitGroup
}

func (w *background) start(work func(stop func() bool) error) {
	w.running.Go(func() {
		err := work(w.stopped.Load)
		if err != nil {
			w.b.Error(err)
		}
	})
}

// startUntilEnd runs work that lasts as long as the benchmark's context.
func (w *background) startUntilEnd(work func() error) {
	w.start(func(func() bool) error {
		err := work()
		if w.b.Context().Err() != nil {
			return nil
		}
		return err
	})
}

func (w *background) stop() {
	w.stopped.Store(true)
	w.running.Wait()
}

// pause waits for a duration that PUSHD_PERCENT scales, and returns that.
func pause(b *testing.B, d time.Duration) time.Duration {
	d = time.Duration(rig.Scaled(b, int(d)))
	<-time.After(d)
	return d
}

func (l writeLoad) measureWrites(b *testing.B) {
	servers, loads := startMetered(b, l.kept), background{b: b}
	defer loads.stop()
	stored := make([]atomic.Int64, len(servers))
	for i, s := range servers {
		loads.start(func(stop func() bool) error { return l.run(b.Context(), s, &stored[i], stop) })
	}
	pause(b, writesWarm)
	writeRates(b, "per byte of payload: "+l.title, servers, writesSpan, func(server int) float64 {
		return float64(stored[server].Load()) * float64(l.size)
	})
}

func measureDeletions(b *testing.B) {
	l := storedAccounts
	servers, loads := startMetered(b, l.kept), background{b: b}
	defer loads.stop()
	total := int64(rig.Scaled(b, storedEvents))
	for _, s := range servers {
		var stored atomic.Int64
		rig.Must(b, l.run(b.Context(), s, &stored, func() bool { return stored.Load() >= total }))
	}
	for _, s := range servers {
		loads.start(func(stop func() bool) error { return deleteAccounts(b.Context(), s, stop) })
	}
	began := time.Now()
	writeRates(b, "MiB a minute: "+l.title, servers, deletionsSpan, func(int) float64 {
		return time.Since(began).Minutes() * (1 << 20)
	})
}

// writeRates divides the bytes that each server writes in two periods by the growth of its divisor, and stores the row.
func writeRates(b *testing.B, title string, servers []meteredServer, span time.Duration, divisor func(server int) float64) {
	type reading struct{ written, divisor float64 }
	read := func() (all []reading) {
		for i, s := range servers {
			all = append(all, reading{float64(s.disk.Written()), divisor(i)})
		}
		return all
	}
	first := read()
	pause(b, span)
	middle := read()
	pause(b, span)
	last := read()
	row := []string{title}
	for i, s := range servers {
		rate := func(from, to []reading) float64 {
			return (to[i].written - from[i].written) / (to[i].divisor - from[i].divisor)
		}
		fmt.Printf("%s, %s: %.2f, then %.2f; in all %.2f, with a divisor of %.0f; %d MiB on disk\n",
			s.name, title, rate(first, middle), rate(middle, last), rate(first, last), last[i].divisor-first[i].divisor, s.disk.Used()>>20)
		switch s.name {
		case rig.PushdName:
			row = append(row, report.Figure(rate(first, last)), report.Figure(rate(first, middle))+"; "+report.Figure(rate(middle, last)))
		case rig.JetStreamDefault:
			row = append(row, report.Figure(rate(first, last)))
		}
	}
	if !b.Failed() {
		report.WriteRow(b, writesSection, row)
	}
}
