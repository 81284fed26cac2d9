package outbox

import (
	"context"
	"slices"
	"strconv"
	"testing"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

func TestTableNamesAreIdentifiers(t *testing.T) {
	for name, want := range map[string]bool{"t": true, `app."Outbox"`: true, "": false, "a.b.c": false, "t;": false, `"a'b"`: false, "t\n": false} {
		if _, err := ParseTable(name); (err == nil) != want {
			t.Errorf("%q: got %v, want valid = %v", name, err, want)
		}
	}
}

func TestOnlyAnEventsOwnFaultRejectsItsRow(t *testing.T) {
	for code, permanent := range map[protocol.Code]bool{
		protocol.PayloadTooLarge: true, protocol.TopicEnded: true, protocol.BadRequest: true, "a_later_code": true,
		protocol.NoSuchRoute: false, protocol.UpgradePending: false, protocol.HeadTooLarge: false,
		protocol.TokenExpired: false, protocol.BadToken: false, protocol.TooManyRequests: false, protocol.NoLeader: false, protocol.Internal: false,
	} {
		const faulty = 9
		rows := make([]row, 20)
		for i := range rows {
			rows[i].event.ID = strconv.Itoa(i)
		}
		p := publisher{size: len(rows), send: func(_ context.Context, events []client.Event) ([]protocol.Published, error) {
			if len(events) > 3 {
				return nil, protocol.PayloadTooLarge.Errorf("the batch exceeds the burst")
			}
			if i := slices.IndexFunc(events, func(e client.Event) bool { return e.ID == strconv.Itoa(faulty) }); i >= 0 {
				return make([]protocol.Published, i), code.Errorf("refused")
			}
			return make([]protocol.Published, len(events)), nil
		}}
		if err := p.publish(t.Context(), rows); (err == nil) != permanent {
			t.Errorf("%s: got error %v, want one = %v", code, err, !permanent)
		}
		for i, r := range rows {
			if r.published != (i < faulty || i > faulty && permanent) || (r.rejected != nil) != (i == faulty && permanent) {
				t.Errorf("%s at row %d: row %d got published = %v, rejected = %v", code, faulty, i, r.published, r.rejected)
			}
		}
	}
}

func TestADeniedRowIsNotOvertakenWhenThePermissionArrives(t *testing.T) {
	testDenial(t, protocol.Forbidden)
}

func TestADeniedRowIsNotOvertakenWhenItsTopicHasRoom(t *testing.T) {
	testDenial(t, protocol.BacklogFull)
}

func TestARowThatGetsMemoryFullHoldsUpOnlyItsTopic(t *testing.T) {
	testDenial(t, protocol.MemoryFull)
}

func testDenial(t *testing.T, code protocol.Code) {
	rows := []row{{event: client.Event{Topic: "a"}}, {event: client.Event{Topic: "b"}}, {event: client.Event{Topic: "a"}}}
	calls := 0
	p := publisher{size: 1, send: func(_ context.Context, events []client.Event) ([]protocol.Published, error) {
		if calls++; calls == 1 {
			return nil, code.Errorf("denied")
		}
		return make([]protocol.Published, len(events)), nil
	}}
	if err := p.publish(t.Context(), rows); err != nil {
		t.Fatal(err)
	}
	for i, r := range rows {
		if want := r.event.Topic == "b"; r.published != want || (r.denied == nil) != want {
			t.Errorf("row %d: got %+v, want published = %v, and denied otherwise", i, r, want)
		}
	}
}
