package client

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

const fullError = `"error":{"code":"backlog_full","retry_after_ms":1000}`

// backlog is a server whose topic takes one event each interval. It checks producers' sequence numbers.
type backlog struct {
	interval time.Duration

	mu     sync.Mutex
	roomAt time.Time
	stored []string
}

func newBacklog(interval time.Duration) *backlog {
	return &backlog{interval: interval, roomAt: time.Now().Add(interval)}
}

func (b *backlog) serve(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	b.mu.Lock()
	defer b.mu.Unlock()
	switch seq := r.Header.Get("Pushd-Producer-Seq"); {
	case r.URL.Path == "/v1/events":
		var results []string
		for line := range bytes.Lines(body) {
			var e struct{ ID string }
			if _ = json.Unmarshal(line, &e); b.store(e.ID) {
				results = append(results, `{"offset":1}`)
			} else {
				results = append(results, "{"+fullError+"}")
			}
		}
		_, _ = fmt.Fprintf(w, `{"results":[%s]}`, strings.Join(results, ","))
	case seq != "" && seq != strconv.Itoa(len(b.stored)):
		refuse(w, protocol.SequenceMismatch)
	case b.store(r.URL.Query().Get("id")):
		stored(w, r)
	default:
		w.Header().Set("Retry-After", "1")
		refuse(w, protocol.BacklogFull)
	}
}

func (b *backlog) store(id string) bool {
	if time.Now().Before(b.roomAt) {
		return false
	}
	b.stored, b.roomAt = append(b.stored, id), time.Now().Add(b.interval)
	return true
}

func unexpected(t *testing.T) http.HandlerFunc {
	return func(_ http.ResponseWriter, r *http.Request) { t.Errorf("the client failed over for %s", r.URL) }
}

func TestAFullTopicIsAwaitedOnTheSameServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, refusals := newBacklog(20*time.Second), 0
		c := inBubble(t, Options{OnBacklogFull: func(error) bool { refusals++; return true }}, b.serve, unexpected(t))
		if _, err := c.PublishEvent(t.Context(), Event{Topic: "a", ID: "1"}, PublishOptions{}); err != nil {
			t.Fatal(err)
		}
		w := c.Writer(nil) // it needs twice MaxWait, and makes progress
		defer w.Close()
		for _, id := range []string{"2", "3", "4"} {
			_ = w.Write(t.Context(), Event{Topic: "a", ID: id})
		}
		if err := w.Flush(t.Context()); err != nil || !slices.Equal(b.stored, []string{"1", "2", "3", "4"}) || refusals < 40 || refusals > 84 {
			t.Errorf("got %v and %v after %d refusals, want 1 to 4 with at most one refusal per second", b.stored, err, refusals)
		}
	})
}

func TestATopicThatStaysFullEndsAPublish(t *testing.T) {
	for wait, onFull := range map[time.Duration]func(error) bool{defaultWait: nil, 0: func(error) bool { return false }} {
		synctest.Test(t, func(t *testing.T) {
			o, event := Options{OnBacklogFull: onFull}, Event{Topic: "a"}
			c := inBubble(t, o, newBacklog(time.Hour).serve)
			p := inBubble(t, o, publishing(func(c wire.Command) string { return fmt.Sprintf(`{"id":%d,%s}`, *c.ID, fullError) })).Publisher()
			defer p.Close()
			for name, publish := range map[string]func() (any, error){
				"PublishEvent": func() (any, error) { return c.PublishEvent(t.Context(), event, PublishOptions{}) },
				"PublishBatch": func() (any, error) { return c.PublishBatch(t.Context(), []Event{event}) },
				"Publisher":    func() (any, error) { return p.Publish(t.Context(), event) },
			} {
				began := time.Now()
				if _, err := publish(); !isFull(err) || time.Since(began) > wait || time.Since(began) < wait-2*time.Second {
					t.Errorf("%s: got %v after %v, want backlog_full after %v", name, err, time.Since(began), wait)
				}
			}
		})
	}
}

func TestAFullTopicDoesNotDelayAPublishersOtherTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var room atomic.Bool
		var connections atomic.Int32
		serve := publishing(func(c wire.Command) string {
			if c.Publish.Topic == "full" && !room.Load() {
				return fmt.Sprintf(`{"id":%d,%s}`, *c.ID, fullError)
			}
			return fmt.Sprintf(`{"id":%d,"published":{"offset":9}}`, *c.ID)
		})
		p := inBubble(t, Options{}, func(w http.ResponseWriter, r *http.Request) { connections.Add(1); serve(w, r) }).Publisher()
		defer p.Close()
		var waiting sync.WaitGroup
		for range window + 1 {
			waiting.Go(func() {
				if _, err := p.Publish(t.Context(), Event{Topic: "full"}); err != nil {
					t.Error(err)
				}
			})
		}
		synctest.Wait()
		began := time.Now()
		if _, err := p.Publish(t.Context(), Event{Topic: "other"}); err != nil || time.Since(began) != 0 {
			t.Errorf("got %v after %v, want success immediately", err, time.Since(began))
		}
		room.Store(true)
		if waiting.Wait(); connections.Load() != 1 {
			t.Errorf("got %d connections, want 1", connections.Load())
		}
	})
}

func TestAProducersLaterEventsWaitForARefusedOne(t *testing.T) {
	for interval, want := range map[time.Duration]protocol.Code{time.Second: "", time.Hour: protocol.BacklogFull} {
		synctest.Test(t, func(t *testing.T) {
			b := newBacklog(interval)
			c := inBubble(t, Options{}, b.serve)
			publish := func(seq uint64) error {
				_, err := c.PublishEvent(t.Context(), Event{Topic: "a", ID: fmt.Sprint(seq)}, PublishOptions{Producer: &protocol.Producer{ID: "p", Seq: seq}})
				return err
			}
			var calls sync.WaitGroup
			for seq := range uint64(4) {
				calls.Go(func() {
					if err := publish(seq); protocol.CodeOf(err) != want {
						t.Errorf("sequence number %d: got %v, want %q", seq, err, want)
					}
				})
				time.Sleep(time.Millisecond)
			}
			if calls.Wait(); want == "" && !slices.Equal(b.stored, []string{"0", "1", "2", "3"}) {
				t.Errorf("got %v, want 0 to 3", b.stored)
			}
			if err := publish(9); protocol.CodeOf(err) != protocol.SequenceMismatch {
				t.Errorf("a skipped sequence number: got %v, want sequence_mismatch", err)
			}
		})
	}
}
