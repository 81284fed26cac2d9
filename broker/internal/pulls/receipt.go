package pulls

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"hash"
	"math/rand/v2"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// Receipt identifies one lease. It names a topic and no partition, because partitions split.
type Receipt struct {
	Reader   string `json:"r,omitempty"` // what follows the consumer's id in the reader's id
	Topic    string `json:"t"`
	Position uint64 `json:"p"`
	Offset   uint64 `json:"o"`
	Token    int64  `json:"k"`
}

const (
	receiptMAC      = 16   // bytes
	maxReceiptBytes = 1024 // of its text
)

var receiptText = base64.RawURLEncoding.Strict()

// newToken returns a token for the leases of one call. It is even, since leaders use the lowest bit.
func newToken() int64 { return (1 + rand.Int64N(1<<34-1)) << 1 }

// Signer signs and verifies the receipts of one consumer. It is not safe for concurrent use.
type Signer struct{ mac hash.Hash }

// SignerOf returns the signer of a consumer.
func SignerOf(w *catalog.Webhook) Signer {
	return Signer{hmac.New(sha256.New, w.Pull.Key)}
}

// sign appends the MAC of b.
func (s Signer) sign(b []byte) []byte {
	s.mac.Reset()
	s.mac.Write(b)
	return s.mac.Sum(b)[:len(b)+receiptMAC]
}

// Append appends the text of a receipt.
func (s Signer) Append(dst []byte, r Receipt) []byte {
	b := wire.AppendBytes(wire.AppendBytes(make([]byte, 0, 64+len(r.Topic)), r.Reader), r.Topic)
	return receiptText.AppendEncode(dst, s.sign(wire.AppendUvarints(b, r.Position, r.Offset, uint64(r.Token))))
}

func (s Signer) parse(text string) (r Receipt, ok bool) {
	if len(text) > maxReceiptBytes {
		return r, false
	}
	b, err := receiptText.DecodeString(text)
	n := len(b) - receiptMAC
	if err != nil || n < 0 || !hmac.Equal(s.sign(b[:n:n]), b) {
		return r, false
	}
	in := wire.NewBinaryReader(b[:n])
	r = Receipt{in.Text(maxReceiptBytes), in.Text(protocol.MaxTopicBytes), in.Uvarint(), in.Uvarint(), int64(in.Uvarint())}
	return r, in.Err() == nil
}
