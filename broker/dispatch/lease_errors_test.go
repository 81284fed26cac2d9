package dispatch

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/internal/progress"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

func (w *workers) nackWith(failure string, dead bool, receipts ...string) {
	w.t.Helper()
	if results, err := w.edge.Nack(w.t.Context(), "jobs", receipts, 0, dead, failure); err != nil || results[0] != nil {
		w.t.Fatalf("nack with %q: %v, %v", failure, results, err)
	}
}

func (w *workers) deadErrors() (list []string) {
	for _, letter := range w.read("$consumer.dead.jobs") {
		list = append(list, deadHeader(letter, "error"))
	}
	return list
}

func TestADeadLetterCitesTheLastErrorOfItsOwnEvent(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{MaxAttempts: 2, Lease: "2s"}, func(t *testing.T, w *workers) {
		w.publishMany("a", 4)
		w.nackWith("first", false, w.wantPull("a/1#1", "a/2#1", "a/3#1", "a/4#1")...)
		got := w.pull(3)
		if got.Events[0].MaxAttempts != 2 {
			t.Errorf("got max_attempts %d, want 2", got.Events[0].MaxAttempts)
		}
		r := receiptsOf(got)
		w.nackWith("no such invoice\r\nat line 1\n", false, r[0])
		w.nackWith("x"+strings.Repeat("é", 600), true, r[1])
		w.nackWith("", false, r[2])
		if _, _, err := w.edge.Pull(t.Context(), "jobs", "host\n7", 1, 0, 0); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Second)
		wantStrings(t, "errors", w.deadErrors(), []string{
			"no such invoice  at line 1", "x" + strings.Repeat("é", 511), errorNacked, progress.ErrorExpired + ": the lease of host 7 expired",
		})
	})
}

func TestARedeliveredEventHasAllItsHeaders(t *testing.T) {
	many := func(count int, prefix, value string) map[string]string {
		headers := map[string]string{}
		for _, n := range numbers(1, count) {
			headers[prefix+n] = value
		}
		return headers
	}
	for name, want := range map[string]map[string]string{
		"few":            many(2, "h", "v"),
		"25":             many(25, "h", "v"),
		"32 large ones":  many(protocol.MaxHeaders, "h", strings.Repeat("é\x01", 84)),
		"one large":      {"claims": strings.Repeat("c", 8100), "tenant": "acme"},
		"reserved names": {"pushd-dead-topic": "b", "pushd-dead-headers": strings.Repeat("<é", 2700)},
	} {
		testWorkers(t, 1, protocol.ConsumerSpec{}, func(t *testing.T, w *workers) {
			e := protocol.Event{Topic: "a"}
			for _, name := range slices.Sorted(maps.Keys(want)) {
				e.Headers = append(e.Headers, protocol.Header{Name: name, Value: want[name]})
			}
			_, err := w.broker.Publish(t.Context(), &protocol.Publish{Event: e})
			if err = errors.Join(err, wire.CheckEvent(&e, 0)); err != nil {
				t.Fatal(err)
			}
			for range 3 {
				got := w.pull(1)
				if len(got.Events) != 1 || !maps.Equal(got.Events[0].Headers, want) {
					t.Fatalf("%s: got %+v, want the headers %v", name, got.Events, want)
				}
				w.nackWith(strings.Repeat("x", 2000), true, receiptsOf(got)...)
				w.redeliverJobs()
			}
			if got := len(w.deadErrors()[0]); got != protocol.MaxNackErrorBytes {
				t.Errorf("%s: got an error of %d bytes, want %d", name, got, protocol.MaxNackErrorBytes)
			}
		})
	}
}
