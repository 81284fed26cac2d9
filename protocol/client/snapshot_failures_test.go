package client

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

const deadJobs = protocol.ConsumerDeadPrefix + "jobs"

// outpace publishes more events than a page has before each read.
func (s *backupSource) outpace(path, topic string) {
	if path == "/v1/events" {
		s.publish(slices.Repeat([]string{topic}, sourcePage+1)...)
	}
}

func TestABackupHasAJobOrItsDeadLetterWheneverItExpires(t *testing.T) {
	for _, dead := range []string{deadJobs, protocol.WebhookDeadPrefix + "wh_1"} {
		for _, busy := range []string{"other", dead} {
			for request, expired := 1, true; expired; request++ {
				var s backupSource
				s.publish(dead, "a", "a", "a", "b", "b", "jobs")
				var letter string
				s.before = func(path string) {
					s.outpace(path, busy)
					if len(s.requests) == request {
						s.publish(dead)
						s.remove("jobs", protocol.GapExpired)
						letter = fmt.Sprint(dead, "/", s.topics()[dead].LastOffset)
					}
				}
				got, _ := s.backUp(t, BackupOptions{Consumers: true})
				if !slices.Contains(got, "jobs/1") && !slices.Contains(got, letter) {
					t.Errorf("an expiry before request %d, while %s is busy: got %v, want jobs/1 or %s", request, busy, got, letter)
				}
				if distinct := slices.Compact(slices.Sorted(slices.Values(got))); len(distinct) != len(got) {
					t.Errorf("an expiry before request %d, while %s is busy: got %v, want no event twice", request, busy, got)
				}
				expired = letter != ""
			}
		}
	}
}

func TestABackupReadsNoJobsAfterItHasListedTheDeadLetters(t *testing.T) {
	var s backupSource
	s.publish("jobs")
	s.before = func(string) {
		if strings.Contains(s.requests[len(s.requests)-1], "consumer.dead.") {
			s.publish("jobs")
			s.remove("jobs", protocol.GapExpired)
			s.publish("jobs", deadJobs)
		}
	}
	// A restore would discard jobs/1 in favor of jobs/3.
	if got, _ := s.backUp(t, BackupOptions{Consumers: true}); !slices.Equal(got, []string{"jobs/1", deadJobs + "/1"}) {
		t.Errorf("got %v, want the first job and the dead letter", got)
	}
}

func TestABackupWaitsForAServerThatLagsBehindTheList(t *testing.T) {
	for _, last := range []string{"a", deadJobs} {
		var s backupSource
		s.publish("a", "a", "a", last)
		var caughtUp time.Time
		s.lagging = func() int {
			if caughtUp.IsZero() {
				caughtUp = time.Now().Add(upToDateLag)
			}
			if time.Now().Before(caughtUp) {
				return 1
			}
			return 0
		}
		if got, _ := s.backUp(t, BackupOptions{Consumers: true}); len(got) != len(s.log) {
			t.Errorf("got %v, want %d events", got, len(s.log))
		}
	}
}

func TestABackupThatMissesNothingDoesNotWait(t *testing.T) {
	var s backupSource
	s.publish("a", deadJobs, "a", "b", deadJobs)
	var times []time.Time
	s.before = func(string) { times = append(times, time.Now()) }
	s.backUp(t, BackupOptions{Consumers: true})
	if waited := times[len(times)-1].Sub(times[0]); waited != 0 {
		t.Errorf("got pauses of %v, want none", waited)
	}
}
