package attemptlog

import (
	"encoding/binary"
	"time"

	"github.com/pushd/pushd/protocol"
)

// Attempt is one request to a webhook's endpoint.
type Attempt struct {
	URL            string // that was called
	Topic, EventID string
	Offset         uint64
	Number         int  // from 1
	Repeat         bool // the event may have had attempts that Number does not count, as before a resend
	At             time.Time
	Took           time.Duration // kept in whole milliseconds
	Status         int           // 0: no response
	Error          string
	Response       string // the beginning of a failure's body
	Next           int64  // the earliest retry in Unix milliseconds; 0: none
}

const sizeBytes = 2 // of the length before an encoded attempt

// appendAttempt encodes all of an attempt but its URL, which is stored once for consecutive attempts.
func appendAttempt(dst []byte, a *Attempt) []byte {
	start := len(dst)
	dst = append(dst, 0, 0)
	for _, n := range [...]int64{a.At.UnixNano(), a.Next, a.Took.Milliseconds(), int64(a.Number)} {
		dst = binary.AppendVarint(dst, n)
	}
	if a.Repeat {
		dst = padVarint(dst)
	}
	dst = binary.AppendVarint(dst, int64(a.Status))
	dst = binary.AppendUvarint(dst, a.Offset)
	for _, text := range [...]string{a.Topic, a.EventID, a.Error, a.Response} {
		dst = appendText(dst, text[:min(len(text), maxText)])
	}
	binary.LittleEndian.PutUint16(dst[start:], uint16(len(dst)-start-sizeBytes))
	return dst
}

// padVarint lengthens the varint at the end of dst by a zero byte, which does not change its value.
func padVarint(dst []byte) []byte {
	dst[len(dst)-1] |= 0x80
	return append(dst, 0)
}

func appendText(dst []byte, text string) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(text))), text...)
}

// firstSize returns the length of the first of some valid, encoded attempts.
func firstSize(attempts []byte) int { return sizeBytes + int(binary.LittleEndian.Uint16(attempts)) }

// firstTime returns the time of the first of some valid, encoded attempts.
func firstTime(attempts []byte) int64 {
	at, _ := binary.Varint(attempts[sizeBytes:])
	return at
}

// entry is a decoded attempt whose texts point into its encoding.
type entry struct {
	at, next, tookMS, number, status int64
	offset                           uint64
	topic, eventID, reason, response []byte
	repeat                           bool
}

// cutEntry decodes the first of some attempts.
func cutEntry(attempts []byte) (e entry, rest []byte, ok bool) {
	if len(attempts) < sizeBytes || len(attempts) < firstSize(attempts) {
		return e, nil, false
	}
	size := firstSize(attempts)
	d := decoder{rest: attempts[sizeBytes:size]}
	e.at, e.next, e.tookMS = d.int(), d.int(), d.int()
	e.number, e.repeat = d.paddedInt()
	e.status, e.offset = d.int(), d.uint()
	e.topic, e.eventID, e.reason, e.response = d.text(), d.text(), d.text(), d.text()
	short := max(len(e.topic), len(e.eventID), len(e.reason), len(e.response)) <= maxText
	return e, attempts[size:], d.done() && short
}

func (e *entry) describe(url string) protocol.WebhookAttempt {
	a := protocol.WebhookAttempt{
		URL: url, EventID: string(e.eventID), Topic: string(e.topic), Offset: e.offset, Attempt: int(e.number), Time: time.Unix(0, e.at).UTC(),
		Error: string(e.reason), Response: string(e.response), DurationMS: e.tookMS,
	}
	if e.status != 0 {
		a.Status = new(int(e.status))
	}
	if e.next != 0 {
		a.NextAttempt = new(time.UnixMilli(e.next).UTC())
	}
	return a
}
