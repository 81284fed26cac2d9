package client

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// backupSource serves one log and its topics in pages of two, and has one consumer without a backlog.
type backupSource struct {
	log      []sourceEvent
	requests []string
	result   BackupResult      // of backUp
	before   func(path string) // runs before each request; may be nil

	lagging func() int // how many of the newest events a read lacks, although it is up to date; may be nil

	eventBytes uint64 // that the topic list counts per event
}

type sourceEvent struct {
	wire.Envelope
	gone   protocol.GapReason
	hidden bool // a read has neither the event nor a gap
}

const sourcePage = 2

// publish stores an event per topic. Its time is its position in seconds.
func (s *backupSource) publish(topics ...string) {
	for _, topic := range topics {
		e := wire.Envelope{Topic: topic, Epoch: 1, Offset: s.topics()[topic].LastOffset + 1, Time: time.Unix(int64(len(s.log)+1), 0)}
		s.log = append(s.log, sourceEvent{Envelope: e})
	}
}

func (s *backupSource) end(topic string) {
	s.publish(topic)
	s.log[len(s.log)-1].End, s.log[len(s.log)-1].Type = true, protocol.EndType
}

func (s *backupSource) remove(topic string, reason protocol.GapReason) {
	for i := range s.log {
		if s.log[i].Topic == topic {
			s.log[i].gone = reason
		}
	}
}

func (s *backupSource) topics() map[string]protocol.TopicInfo {
	all := map[string]protocol.TopicInfo{}
	for _, e := range s.log {
		t := protocol.TopicInfo{Topic: e.Topic, Epoch: e.Epoch, LastOffset: e.Offset, Ended: e.End, Events: all[e.Topic].Events, Bytes: all[e.Topic].Bytes}
		if e.gone == "" {
			t.Events++
			t.Bytes += s.eventBytes
		}
		all[e.Topic] = t
	}
	return all
}

func (s *backupSource) list(prefix, after string) (list protocol.TopicList) {
	all := s.topics()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if !strings.HasPrefix(name, prefix) || name <= after {
			continue
		}
		if len(list.Topics) == sourcePage {
			list.Next = list.Topics[sourcePage-1].Topic
			break
		}
		list.Topics = append(list.Topics, all[name])
	}
	return list
}

func (s *backupSource) read(selectors []string, after string) (page wire.Page) {
	from, _ := strconv.Atoi(after)
	end := len(s.log)
	if s.lagging != nil {
		end = max(from, end-s.lagging())
	}
	to := min(from+sourcePage, end)
	for _, e := range s.log[from:to] {
		switch {
		case e.hidden, !isSaved(selectors, e.Topic), !protocol.IsSystemTopic(e.Topic) && !slices.Contains(selectors, "**"):
		case e.gone != "":
			page.Gaps = append(page.Gaps, protocol.Gap{Topic: e.Topic, Epoch: e.Epoch, From: e.Offset, To: e.Offset, Reason: e.gone})
		default:
			page.Events = append(page.Events, e.Envelope)
		}
	}
	page.Cursor, page.UpToDate = strconv.Itoa(to), to == end
	return page
}

func (s *backupSource) serve(w http.ResponseWriter, r *http.Request) {
	if s.requests = append(s.requests, r.URL.Path+"?"+r.URL.RawQuery); len(s.requests) > 200 {
		w.WriteHeader(http.StatusForbidden)
		_, _ = w.Write(wire.AppendProblem(nil, protocol.Forbidden.Errorf("the backup does not end")))
		return
	}
	if s.before != nil {
		s.before(r.URL.Path)
	}
	var body any = struct{}{}
	switch q := r.URL.Query(); r.URL.Path {
	case "/v1/topics":
		body = s.list(q.Get("prefix"), q.Get("after"))
	case "/v1/events":
		body = s.read(q["topic"], q.Get("after"))
	case consumerBackupsPath:
		body = protocol.ConsumerBackupList{Consumers: make([]protocol.ConsumerBackup, 1)}
	}
	_ = json.NewEncoder(w).Encode(body)
}

// backUp returns the saved events as "topic/offset", with "." after an end, and the time at which the consumer resumes.
func (s *backupSource) backUp(t *testing.T, o BackupOptions) (events []string, resumeAt time.Time) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var file bytes.Buffer
		result, err := inBubble(t, Options{}, s.serve).Admin().Backup(t.Context(), &file, o)
		if err != nil {
			t.Fatal(err)
		}
		s.result = result
		err = wire.ReadSnapshot(&file, func(p wire.SnapshotPart) error {
			if e := p.Event; e != nil {
				events = append(events, fmt.Sprint(e.Topic, "/", e.Offset, map[bool]string{true: "."}[e.End]))
			} else if p.Consumer != nil {
				resumeAt = p.Consumer.ResumeAt
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	})
	return events, resumeAt
}

func wantSaved(t *testing.T, got []string, want ...string) {
	t.Helper()
	if slices.ContainsFunc(want, func(e string) bool { return !slices.Contains(got, e) }) {
		t.Errorf("got the events %v, want %v among them", got, want)
	}
}

func TestABackupSavesEventsBeforeTheTopicListIsComplete(t *testing.T) {
	var s backupSource
	s.publish("f", "e", "d", "c", "b", "a")
	got, _ := s.backUp(t, BackupOptions{})
	if want := []string{"f/1", "e/1", "d/1", "c/1", "b/1", "a/1"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	firstRead := slices.IndexFunc(s.requests, func(r string) bool { return strings.HasPrefix(r, "/v1/events") })
	if secondList := slices.IndexFunc(s.requests, func(r string) bool { return strings.Contains(r, "after=b") }); firstRead > secondList {
		t.Errorf("got the requests %v, want events before the second page of topics", s.requests)
	}
}

func TestABackupEndsAlthoughPublishersOutpaceIt(t *testing.T) {
	var s backupSource
	s.publish("z", "y", "expires", "a", "b", "c", "c", "c", "c", "d") // z and y are read before they are listed
	s.before = func(path string) {
		if path == "/v1/events" {
			s.publish("hot", "hot", "hot")
		} else if path == consumerBackupsPath && len(s.log) > 10 {
			s.remove("d", protocol.GapExpired)
		}
	}
	got, _ := s.backUp(t, BackupOptions{Consumers: true})
	wantSaved(t, got, "z/1", "y/1", "a/1", "b/1", "c/4")
}

func TestAConsumerResumesAtTheFirstEventStoredAfterItsStateWasSaved(t *testing.T) {
	for _, topic := range []string{"a", "z", "new"} {
		var s backupSource
		s.publish("z", "a", "b", "c", "a")
		s.before = func(path string) {
			if path == consumerBackupsPath && slices.ContainsFunc(s.requests, func(r string) bool { return strings.Contains(r, "after=b") }) {
				s.publish(topic)
			}
		}
		if got, resumeAt := s.backUp(t, BackupOptions{Consumers: true}); len(got) != 6 || resumeAt.Unix() != 6 {
			t.Errorf("a late event of %s: got %v and a resume at %d, want 6 events and a resume at the last", topic, got, resumeAt.Unix())
		}
	}
}

func TestABackupHasTheDeadLetterOfAnEventThatFailedDuringTheList(t *testing.T) {
	for _, earlier := range []int{0, 1} {
		const dead = protocol.ConsumerDeadPrefix + "jobs"
		var s backupSource
		s.publish(slices.Repeat([]string{dead}, earlier)...)
		s.publish("a", "b", "c")
		s.before = func(path string) {
			if path == consumerBackupsPath && len(s.log) > 3+earlier {
				s.publish("a", "a", "a", "a", "a", dead, "a", "a", "a")
			} else if path == "/v1/events" {
				s.publish("a")
			}
		}
		got, _ := s.backUp(t, BackupOptions{Consumers: true})
		wantSaved(t, got, fmt.Sprint(dead, "/", earlier+1))
	}
}

func TestABackupHasOneEndPerEndedTopic(t *testing.T) {
	var s backupSource
	s.end("z.read.early")
	s.publish("open", "gone.before")
	s.end("gone.before")
	s.remove("gone.before", protocol.GapExpired)
	s.end("kept")
	s.end("gone.meanwhile")
	s.before = func(path string) {
		if path == "/v1/events" {
			s.remove("gone.meanwhile", protocol.GapExpired)
		}
	}
	got, _ := s.backUp(t, BackupOptions{})
	if want := []string{"z.read.early/1.", "open/1", "kept/1.", "gone.before/2.", "gone.meanwhile/1."}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestABackupHasDevicesThatChangeMeanwhile(t *testing.T) {
	const devices = protocol.WebPushDevicesPrefix + "user"
	var s backupSource
	s.publish("a", devices)
	s.before = func(path string) {
		if path == "/v1/events" && len(s.log) == 2 {
			s.remove(devices, protocol.GapExpired)
			s.publish(devices)
		}
	}
	got, _ := s.backUp(t, BackupOptions{})
	wantSaved(t, got, devices+"/2")
}

func TestABackupWithoutWebPushNeedsNoPermissionForIt(t *testing.T) {
	var s backupSource
	s.publish("a")
	s.backUp(t, BackupOptions{})
	if i := slices.IndexFunc(s.requests, func(r string) bool { return strings.Contains(r, "topic=%24webpush") }); i >= 0 {
		t.Errorf("got the request %s, want no read of $webpush.**", s.requests[i])
	}
}
