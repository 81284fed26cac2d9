package attemptlog

import (
	"bytes"
	"encoding/json"
	"os"
	"reflect"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

// sampleFile has every kind of record and every field.
func sampleFile() []byte {
	at := time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC)
	failed := Attempt{
		Topic: "orders.eu", EventID: "é1", Offset: 300, Number: 1, At: at, Took: 1500 * time.Millisecond,
		Status: 503, Error: "503 Service Unavailable", Response: "later", Next: at.Add(2 * time.Second).UnixMilli(),
	}
	delivered := Attempt{Topic: "orders.eu", EventID: "é1", Offset: 300, Number: 2, At: at.Add(time.Minute), Status: 204}
	file := appendHeader(nil, 1)
	for _, r := range []record{
		{kind: kindLoss, lost: at.Add(-time.Hour).UnixNano()},
		{kind: kindAttempts, key: ann, url: "https://a.example/old", attempts: appendAttempt(nil, &failed)},
		{kind: kindAttempts, key: ann, url: "https://a.example/new", attempts: appendAttempt(nil, &delivered)},
		{kind: kindAttempts, key: ann, totals: protocol.WebhookStats{Attempts: 700, Delivered: 400, Failed: 300, Dead: 2}},
		{kind: kindClosed},
	} {
		file = appendRecord(file, &r)
	}
	return file
}

func TestVersion1StaysReadable(t *testing.T) {
	golden, err := os.ReadFile("testdata/v1.log")
	if err != nil || !bytes.Equal(golden, sampleFile()) {
		t.Fatalf("the encoding has changed (%v): got %x, want %x", err, sampleFile(), golden)
	}
	inNode(t, func(t *testing.T, n *node) {
		n.Close()
		n.reopenWith(golden)
		got, _ := json.Marshal([]any{n.Find(ann, &protocol.WebhookAttemptQuery{Limit: 9}), n.Totals(ann)})
		const want = `[{"Attempts":[{"event_id":"é1","topic":"orders.eu","offset":300,"url":"https://a.example/new","attempt":2,` +
			`"time":"2026-01-02T03:05:05.000000006Z","status":204,"error":"","duration_ms":0,"next_attempt":null},` +
			`{"event_id":"é1","topic":"orders.eu","offset":300,"url":"https://a.example/old","attempt":1,` +
			`"time":"2026-01-02T03:04:05.000000006Z","status":503,"error":"503 Service Unavailable","response":"later","duration_ms":1500,` +
			`"next_attempt":"2026-01-02T03:04:07Z"}],"EndsWithFirst":true,"Lost":1767319445000000006,"Silent":false},{"attempts":700,"delivered":400,"failed":300,"dead":2}]`
		if string(got) != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestEveryCutAndEveryChangedByteIsNoticed(t *testing.T) {
	whole := func(file []byte) (closed bool) {
		if checkHeader(file) != nil {
			return false
		}
		body := file[headerSize:]
		return readRecords(bytes.NewReader(body), int64(len(body)), func(r *record) { closed = r.kind == kindClosed }) && closed
	}
	if !whole(sampleFile()) {
		t.Fatal("the sample is not whole")
	}
	for i := range sampleFile() {
		changed := sampleFile()
		if changed[i] ^= 0x10; whole(changed) || whole(sampleFile()[:i]) {
			t.Errorf("a change or a cut at byte %d is not noticed", i)
		}
	}
}

// FuzzRecords reads its input as records, and as a payload, which no checksum guards.
func FuzzRecords(f *testing.F) {
	body := sampleFile()[headerSize:]
	f.Add(body)
	readRecords(bytes.NewReader(body), int64(len(body)), func(r *record) { f.Add(appendRecord(nil, r)[frameSize:]) })
	f.Fuzz(func(t *testing.T, input []byte) {
		c := newContents(defaultPlaces)
		visit := func(r *record) {
			if again, ok := parsePayload(appendRecord(nil, r)[frameSize:]); !ok || !reflect.DeepEqual(&again, r) {
				t.Errorf("got %+v after encoding %+v", again, r)
			}
			c.apply(r)
		}
		readRecords(bytes.NewReader(input), int64(len(input)), visit)
		if r, ok := parsePayload(input); ok {
			visit(&r)
		}
		for _, h := range c.table.histories {
			if got := newest(h.runs, &protocol.WebhookAttemptQuery{Limit: sharedAttempts}).Attempts; len(got) != h.count {
				t.Errorf("got %d attempts, want %d", len(got), h.count)
			}
		}
	})
}
