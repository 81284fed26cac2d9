package crowd

import (
	"sync/atomic"
	"time"
)

// Pacer publishes an event every few milliseconds, or when the one before is
// acknowledged if that takes longer.
type Pacer struct {
	more    chan struct{} // an event is acknowledged; capacity 1
	quit    chan struct{}
	ended   chan struct{}
	slowest time.Duration // read these when ended
	err     error
}

// Paced is a pacer's interval.
const Paced = 5 * time.Millisecond

// Numbered counts the events of this process: none may be taken for another.
var Numbered atomic.Int64

// StartPacer calls publish with a new number for each event, until it fails or the pacer stops.
func StartPacer(publish func(n int64) error) *Pacer {
	p := &Pacer{more: make(chan struct{}, 1), quit: make(chan struct{}), ended: make(chan struct{})}
	go p.run(publish)
	return p
}

func (p *Pacer) run(publish func(n int64) error) {
	defer close(p.ended)
	tick := time.NewTicker(Paced)
	defer tick.Stop()
	for {
		select {
		case <-p.quit:
			return
		case <-tick.C:
		}
		began := time.Now()
		if p.err = publish(Numbered.Add(1)); p.err != nil {
			return
		}
		p.slowest = max(p.slowest, time.Since(began))
		select {
		case p.more <- struct{}{}:
		default: // one signal is enough
		}
	}
}

// AtLeast waits for so many more events, or the end.
func (p *Pacer) AtLeast(events int) {
	for range events {
		select {
		case <-p.more:
		case <-p.ended:
			return
		}
	}
}

// Stop returns how long the slowest event took, and the error that ended the pacer early.
func (p *Pacer) Stop() (slowest time.Duration, err error) {
	close(p.quit)
	<-p.ended
	return p.slowest, p.err
}
