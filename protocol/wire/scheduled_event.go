package wire

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/pushd/pushd/protocol"
)

// AppendScheduledEvent appends an entry of GET /v1/scheduled: an envelope without offset, epoch, time or cursor, and
// with schedule_key, due and seq. An envelope drops white space from a JSON payload. In that case the entry also has
// the exact payload as raw_base64, for backups.
func AppendScheduledEvent(dst []byte, s *protocol.ScheduledEvent) []byte {
	e := &s.Event
	dst = AppendString(append(dst, `{"topic":`...), e.Topic)
	dst = AppendString(append(dst, `,"id":`...), e.ID)
	dst = appendSchedule(dst, s.Key, s.Due)
	dst = strconv.AppendUint(append(dst, `,"seq":`...), s.Seq, 10)
	dst = appendContent(dst, e)
	if !bytes.HasSuffix(dst, e.Data) && KindOf(e) == KindJSON {
		dst = base64.StdEncoding.AppendEncode(append(dst, `,"raw_base64":"`...), e.Data)
		dst = append(dst, '"')
	}
	return append(dst, '}')
}

// ParseScheduledEvent returns exactly the event that [AppendScheduledEvent] was given. It ignores unknown fields.
// text is not kept, and the event's attributes are not checked.
func ParseScheduledEvent(text []byte) (protocol.ScheduledEvent, error) {
	var entry struct {
		Envelope
		Key string    `json:"schedule_key"`
		Due time.Time `json:"due"`
		Seq uint64    `json:"seq"`
		Raw []byte    `json:"raw_base64"`
	}
	if err := json.Unmarshal(text, &entry); err != nil || !utf8.Valid(text) {
		return protocol.ScheduledEvent{}, protocol.BadJSON.Errorf("the scheduled event is malformed: %s", DescribeJSONError(cmp.Or(CheckJSON(text), err)))
	}
	if entry.Topic == "" || entry.Key == "" || entry.Due.IsZero() {
		return protocol.ScheduledEvent{}, protocol.BadJSON.Errorf("a scheduled event needs topic, schedule_key and due")
	}
	e, err := entry.Event()
	if err != nil {
		return protocol.ScheduledEvent{}, err
	}
	e.Offset, e.Epoch, e.Time = 0, 0, 0
	if bytes.HasPrefix(entry.Data, []byte(`"`)) {
		e.ContentType = entry.ContentType // text without a content type does not become text/plain
	}
	if entry.Raw != nil {
		e.Data = entry.Raw
	}
	return protocol.ScheduledEvent{Event: e, Key: entry.Key, Due: entry.Due.UTC(), Seq: entry.Seq}, nil
}
