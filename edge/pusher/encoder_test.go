package pusher

import (
	"bytes"
	"testing"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol"
)

func TestTheJavaSDKGetsAGapWithoutDataOnlyOnEncryptedChannels(t *testing.T) {
	for topic, empty := range map[string]bool{"pusher.1.private-encrypted-a": true, "pusher.1.private-a": false} {
		got := encoder{decryptsAll: true}.AppendItem(nil, nil, &broker.Item{Gap: &protocol.Gap{Topic: topic}})
		if bytes.HasSuffix(got, []byte(`"data":"{}"}`)) != empty {
			t.Errorf("got %s, want empty data: %v", got, empty)
		}
	}
}

func TestAStoredEventHasNoUserID(t *testing.T) {
	if got := eventFrame(&protocol.Event{Offset: 1, Headers: []protocol.Header{{Name: headerUser, Value: "ann"}}}); got.user != "" {
		t.Errorf("got %+v, want no user", got)
	}
}
