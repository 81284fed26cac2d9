package pulls

import (
	"strings"
	"testing"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
)

func FuzzReceipt(f *testing.F) {
	signer, other := SignerOf(&catalog.Webhook{Pull: &catalog.Pull{Key: []byte("a")}}), SignerOf(&catalog.Webhook{Pull: &catalog.Pull{Key: []byte("b")}})
	f.Add("", "orders.eu", uint64(7), uint16(0))
	f.Add("AAAAAAAAAAAAAAAAAAAAAAAA", strings.Repeat("t", protocol.MaxTopicBytes), ^uint64(0), uint16(401))
	f.Fuzz(func(t *testing.T, text, topic string, number uint64, at uint16) {
		if r, ok := signer.parse(text); ok {
			t.Fatalf("%q was accepted as %+v", text, r)
		}
		want := Receipt{"/replay", topic[:min(len(topic), protocol.MaxTopicBytes)], number, number / 2, int64(number)}
		signed := signer.Append(nil, want)
		if got, ok := signer.parse(string(signed)); !ok || got != want {
			t.Fatalf("got %+v, %v, want %+v", got, ok, want)
		}
		_, foreign := other.parse(string(signed))
		signed[int(at)%len(signed)] ^= 1
		if _, altered := signer.parse(string(signed)); foreign || altered {
			t.Fatalf("%s: accepted by another consumer: %v; after a change: %v", signed, foreign, altered)
		}
	})
}
