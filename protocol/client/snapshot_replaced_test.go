package client

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol"
)

// replace gives a topic a new latest value, behind more than a page of other events.
func (s *backupSource) replace(topic string) {
	s.remove(topic, protocol.GapExpired)
	s.publish("other", "other", "other", topic)
}

func TestABackupHasALatestValueWheneverItIsReplaced(t *testing.T) {
	for _, topic := range []string{"meter", deadJobs, protocol.WebPushDevicesPrefix + "user"} {
		for _, times := range []int{1, 6} {
			for first, replaced := 1, true; replaced; first++ {
				var s backupSource
				s.publish(topic, "a", "a", "b", "c", "c", "c", "c", "c", "c", topic) // its first event is outdated
				s.before = func(path string) {
					s.outpace(path, "other")
					if n := len(s.requests); n >= first && n < first+times {
						s.replace(topic)
					}
				}
				got, _ := s.backUp(t, BackupOptions{Consumers: true})
				isCurrent := func(e string) bool { return strings.HasPrefix(e, topic) && e != topic+"/1" }
				if !slices.ContainsFunc(got, isCurrent) || s.result.UnsavedTopics != 0 {
					t.Errorf("%d replacements from request %d: got %v and %+v, want %s/2 or later", times, first, got, s.result, topic)
				}
				replaced = len(s.requests) >= first
			}
		}
	}
}

func TestABackupCountsTheTopicsThatOutrunIt(t *testing.T) {
	const devices = protocol.WebPushDevicesPrefix + "user"
	var s backupSource
	s.publish("a", "a", "a", "meter", devices, "stops")
	s.before = func(path string) {
		if path != "/v1/events" {
			return
		}
		s.replace("meter")
		s.replace(devices)
		s.remove("stops", protocol.GapExpired)
		if len(s.requests) < 60 { // it expires during the catch-up, and does not count
			s.publish("stops")
		}
	}
	s.backUp(t, BackupOptions{})
	if s.result.UnsavedTopics != 2 {
		t.Errorf("got %+v, want 2 unsaved topics", s.result)
	}
}

func TestABackupDoesNotReadOnForATopicThatIsGone(t *testing.T) {
	for _, reason := range []protocol.GapReason{protocol.GapExpired, protocol.GapDeleted} {
		var s backupSource
		s.publish("a", "a", "a", "gone")
		s.onceListed(func() {
			s.remove("gone", reason)
			s.publish("a", "a", "a")
		})
		got, _ := s.backUp(t, BackupOptions{Webhooks: true})
		if want := "[a/1 a/2 a/3]"; fmt.Sprint(got) != want || s.result.UnsavedTopics != 0 {
			t.Errorf("%s: got %v and %+v, want %s and no unsaved topic", reason, got, s.result, want)
		}
	}
}

func TestABackupEndsAlthoughAListedEventExpiredBeforeItsRead(t *testing.T) {
	for _, others := range []int{3, 150} { // the second takes more pages than the budget
		var s backupSource
		s.publish("expired")
		s.log[0].hidden = true
		s.publish(slices.Repeat([]string{"a"}, others)...)
		s.before = func(path string) {
			s.outpace(path, "other")
			if len(s.requests) == 20 {
				s.remove("expired", protocol.GapExpired)
			}
		}
		got, _ := s.backUp(t, BackupOptions{})
		wantSaved(t, got, fmt.Sprint("a/", others))
		if s.result.UnsavedTopics != 0 {
			t.Errorf("got %+v, want no unsaved topic", s.result)
		}
	}
}

// onceListed makes a change after a backup with webhooks has listed the topics.
func (s *backupSource) onceListed(change func()) {
	s.before = func(path string) {
		if path == webhookBackupsPath && slices.ContainsFunc(s.requests, func(r string) bool { return strings.HasPrefix(r, "/v1/events") }) {
			change()
		}
	}
}

// A restore discards a topic's events before a gap.
func TestReadingOnLeavesSavedTopicsAsTheyAre(t *testing.T) {
	var s backupSource
	s.publish("chat", "chat", "chat", "chat", "a", "a", "a", "meter")
	s.onceListed(func() {
		s.remove("meter", protocol.GapExpired)
		s.publish("a", "a", "chat")
		s.log[len(s.log)-1].gone = protocol.GapExpired
		s.publish("chat", "meter", "chat", "chat", "chat")
	})
	got, _ := s.backUp(t, BackupOptions{Webhooks: true})
	wantSaved(t, got, "chat/1", "chat/4", "meter/2")
	if slices.Contains(got, "chat/6") {
		t.Errorf("got %v, want no event of chat after its gap", got)
	}
}

func TestABackupReadsOnPastLargeEvents(t *testing.T) {
	s := backupSource{eventBytes: pageBytes / sourcePage}
	s.publish("a", "a", "a", "a", "a", "meter")
	s.onceListed(func() {
		s.remove("meter", protocol.GapExpired)
		s.publish(slices.Repeat([]string{"large"}, 2*spareCatchUpPages*sourcePage)...)
		s.publish("meter")
	})
	got, _ := s.backUp(t, BackupOptions{Webhooks: true})
	wantSaved(t, got, "meter/2")
}

func TestABackupHasAllEventsThatReplacedTheListedOnes(t *testing.T) {
	var s backupSource
	s.publish("chat", "a", "a", "a", "a", "a", "chat")
	s.onceListed(func() {
		s.remove("chat", protocol.GapExpired)
		s.publish("a", "a", "chat", "a", "a", "a", "chat", "a", "a", "a", "chat")
	})
	got, _ := s.backUp(t, BackupOptions{Webhooks: true})
	wantSaved(t, got, "chat/3", "chat/4", "chat/5")
}

// expireOldest removes a topic's events up to an offset.
func (s *backupSource) expireOldest(topic string, upTo uint64) {
	for i := range s.log {
		if s.log[i].Topic == topic && s.log[i].Offset <= upTo {
			s.log[i].gone = protocol.GapExpired
		}
	}
}

func TestABackupHasAtLeastHalfOfABusyTopic(t *testing.T) {
	const retained = 20
	for replaced := 1; replaced <= retained+5; replaced++ {
		var s backupSource
		s.publish("a", "a", "a", "a", "a")
		s.publish(slices.Repeat([]string{"orders"}, retained)...)
		s.onceListed(func() {
			s.publish(slices.Repeat([]string{"orders"}, replaced)...)
			s.expireOldest("orders", uint64(replaced))
		})
		got, _ := s.backUp(t, BackupOptions{Webhooks: true})
		saved := len(slices.DeleteFunc(got, func(e string) bool { return !strings.HasPrefix(e, "orders/") }))
		if saved < retained/2 {
			t.Errorf("%d events replaced: got %d of %d, want at least half", replaced, saved, retained)
		}
		if replaced > 1 && replaced < retained/2 && saved == retained {
			t.Errorf("%d events replaced: the backup read on, although it had most of the topic", replaced)
		}
	}
}

func TestABackupCountsATopicThatItCouldNotReadHalfOf(t *testing.T) {
	const retained = 20
	for name, c := range map[string]struct{ burstReads, unsaved int }{"a short burst": {20, 0}, "a lasting one": {math.MaxInt, 1}} {
		var s backupSource
		s.publish("a", "a", "a", "a", "a")
		s.publish(slices.Repeat([]string{"orders"}, retained)...)
		s.onceListed(func() {
			s.publish(slices.Repeat([]string{"orders"}, 12)...)
			s.expireOldest("orders", 12)
		})
		onList, reads := s.before, -14 // the burst begins when the backup reads on
		s.before = func(path string) {
			onList(path)
			if path != "/v1/events" {
				return
			}
			reads++
			if reads > 0 && reads < c.burstReads {
				s.publish("orders", "orders", "orders")
				s.expireOldest("orders", s.topics()["orders"].LastOffset-retained)
			}
		}
		s.backUp(t, BackupOptions{Webhooks: true})
		if s.result.UnsavedTopics != c.unsaved {
			t.Errorf("%s: got %d unsaved topics, want %d", name, s.result.UnsavedTopics, c.unsaved)
		}
	}
}
