package webpush

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/pushd/pushd/protocol"
)

// deliver makes the first attempt for each device of an event's topic. A nack would notify all of them again, so the
// message of a device that needs another attempt moves to a retry topic.
func (s *Service) deliver(j *job) verdict {
	e := &j.event.Envelope
	if e.End || e.Type == protocol.EndType {
		return verdict{}
	}
	devices, err := s.devices.list(j.starting, e.Topic)
	if err != nil || j.pulling.Err() != nil {
		return j.unfinished("read the devices", err)
	}
	if devices = slices.DeleteFunc(devices, func(d device) bool { return !d.wants(e.Time) }); len(devices) == 0 {
		return verdict{}
	}
	m, err := messageOf(e)
	if err := cmp.Or(err, m.checkTTL(s.o.Now())); err != nil {
		return deadLetter(err)
	}
	errs := make([]error, len(devices))
	var sending sync.WaitGroup
	for i, d := range devices {
		sending.Go(func() {
			if a := s.send(j, &d, &m, true); a.needsRetry() {
				errs[i] = s.enqueue(j, &d, &m, a)
			}
		})
	}
	sending.Wait()
	if err := cmp.Or(errs...); err != nil {
		return j.unfinished("store a retry", err)
	}
	return verdict{}
}

func (a attempt) needsRetry() bool {
	return a.result == refused || a.result == failed || a.result == deferred
}

// send makes one attempt, counts it, and removes a device that is gone.
func (s *Service) send(j *job, d *device, m *message, first bool) (a attempt) {
	at, err := s.checkEndpoint(d.Endpoint) // this node's settings may differ from those at the registration
	if err != nil {
		a, at.provider = failure(err), notAllowed
	} else {
		a = s.sendInTurn(j, at, d, m, first)
	}
	if a.result == gone {
		ctx, cancel := context.WithTimeout(j.settling, settleTimeout)
		defer cancel()
		if err := s.devices.remove(ctx, m.topic, d.ID); err != nil {
			s.o.Log.Debug("web push will remove an expired device at its next message", "topic", m.topic, "device", d.ID, "err", err)
		}
	}
	if a.result != removed && (first || a.result != deferred) { // a retry is deferred again and again
		s.tally.record(at.provider, m.topic, d.ID, a)
	}
	return a
}

// sendInTurn waits for a slot of the push service. No delivery may begin after a device's removal was confirmed, so a
// message that had to wait looks its device up again. If it has expired meanwhile, the retry consumer dead-letters it.
func (s *Service) sendInTurn(j *job, at endpoint, d *device, m *message, first bool) attempt {
	in := s.services.acquire(j.starting, at.origin(), first)
	if in == nil {
		return attempt{result: deferred}
	}
	defer in.release()
	if in.waited {
		var err error
		if d, err = s.lookUp(j.starting, d.ID, m); err != nil || m.checkTTL(s.o.Now()) != nil {
			return attempt{result: deferred}
		} else if d == nil {
			return attempt{result: removed}
		}
	}
	return s.post(j.sending, in, at, d, m)
}

// lookUp returns a device of a message's topic, or nil if it is not to get the message.
func (s *Service) lookUp(ctx context.Context, id string, m *message) (*device, error) {
	devices, err := s.devices.list(ctx, m.topic)
	if i := indexOf(devices, id); i >= 0 && devices[i].wants(m.stored) {
		return &devices[i], nil
	}
	return nil, err
}
