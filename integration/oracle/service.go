package oracle

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// Service checks that every reader keeps receiving the events of publishers that never retry, and none twice.
// It can also limit how long those publishers wait.
type Service struct {
	mu       sync.Mutex // guards what follows
	acked    []string
	received map[[2]string]bool // by reader and payload
	limit    time.Duration      // of a publish; 0: none
	from     time.Time          // since when it applies
}

// ExpectPrompt limits the duration of the publishes that begin from a moment on. A limit of 0 ends that.
func (s *Service) ExpectPrompt(from time.Time, limit time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.from, s.limit = from, limit
}

// Timed takes the start and the end of a publish, and returns an error if it had to be prompt and was not.
func (s *Service) Timed(began, ended time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if took := ended.Sub(began); s.limit > 0 && !began.Before(s.from) && took > s.limit {
		return fmt.Errorf("a publish took %v, although the cluster has had time to react; want at most %v", took, s.limit)
	}
	return nil
}

// Acknowledged takes the payload of a successful publish. Each is unique.
func (s *Service) Acknowledged(payload string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.acked = append(s.acked, payload)
}

// Count returns the number of acknowledged events.
func (s *Service) Count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.acked)
}

// Received takes a delivery, and returns an error if the reader has had the event before.
func (s *Service) Received(reader, payload string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	key := [2]string{reader, payload}
	if s.received[key] {
		return fmt.Errorf("%s received %s twice", reader, payload)
	}
	if s.received == nil {
		s.received = map[[2]string]bool{}
	}
	s.received[key] = true
	return nil
}

// Lacks returns an error unless a reader has received the first count acknowledged events.
func (s *Service) Lacks(reader string, count int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	lacking := slices.DeleteFunc(slices.Clone(s.acked[:count]), func(payload string) bool { return s.received[[2]string{reader, payload}] })
	if len(lacking) > 0 {
		return fmt.Errorf("%s makes no progress: it lacks %d of %d events, from %s to %s", reader, len(lacking), count, lacking[0], lacking[len(lacking)-1])
	}
	return nil
}
