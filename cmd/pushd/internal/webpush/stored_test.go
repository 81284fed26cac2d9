package webpush

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// Stored lists of devices and pending retries outlive an upgrade, so these texts must stay readable.
func TestTheStoredFormsOfDevicesAndRetries(t *testing.T) {
	at := time.Date(2026, 12, 1, 8, 0, 0, 500, time.UTC)
	const list = `{"devices":[{"id":"dev_1","service":"a.test","sub":"ann","created":"2026-12-01T08:00:00.0000005Z","endpoint":"https://a.test/b","keys":{"p256dh":"p","auth":"a"}}]}`
	d := device{
		protocol.Device{ID: "dev_1", Service: "a.test", Sub: "ann", Created: at},
		protocol.PushSubscription{Endpoint: "https://a.test/b", Keys: protocol.PushKeys{P256DH: "p", Auth: "a"}},
	}
	if got := string(must(json.Marshal(storedDevices{[]device{d}}))); got != list {
		t.Errorf("got %s, want %s", got, list)
	}

	const retry = `{"topic":"$webpush.retry.a.test","content_type":"text/plain","data":"hi","headers":{"push-collapse-hash":"h","push-device":"dev_1",
		"push-error":"500","push-not-before":"2026-12-01T08:00:02.0000005Z","push-offset":"7","push-result":"failed",
		"push-time":"2026-12-01T08:00:00.0000005Z","push-topic":"users.ann","push-ttl":"1h0m0s","push-urgency":"low"}}`
	want := pending{
		message: message{topic: "users.ann", offset: 7, stored: at, ttl: time.Hour, urgency: "low", collapse: "h", contentType: "text/plain", payload: []byte("hi")},
		device:  "dev_1", result: failed, failure: "500", notBefore: at.Add(2 * time.Second),
	}
	var stored wire.Envelope
	if err := json.Unmarshal([]byte(retry), &stored); err != nil {
		t.Fatal(err)
	}
	if got := must(pendingOf(&stored)); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got, headers := want.event().Headers, must(stored.Event()).Headers; !reflect.DeepEqual(got, headers) {
		t.Errorf("got the headers %v, want %v", got, headers)
	}
}
