package encoding

import (
	"strconv"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// AppendPage appends the JSON answer to a poll.
func AppendPage(dst []byte, b *broker.Batch) []byte {
	dst = appendEvents(dst, b)
	dst = append(dst, `,"up_to_date":`...)
	dst = strconv.AppendBool(dst, b.UpToDate)
	dst = wire.AppendGapsField(dst, Gaps(b.Items))
	return append(dst, '}', '\n')
}

// AppendHistory appends the value of a history reply.
func AppendHistory(dst []byte, b *broker.Batch) []byte {
	dst = appendEvents(dst, b)
	dst = wire.AppendGapsField(dst, Gaps(b.Items))
	return append(dst, '}')
}

// appendEvents appends the start of a page: its events, its cursor, and what lies beyond them.
func appendEvents(dst []byte, b *broker.Batch) []byte {
	dst = append(dst, `{"events":[`...)
	first := true
	for i := range b.Items {
		if item := &b.Items[i]; item.Event != nil {
			if !first {
				dst = append(dst, ',')
			}
			first = false
			dst = append(dst, item.Event.Envelope()...)
			dst = wire.AppendEnvelopeEnd(dst, item.Cursor)
		}
	}
	dst = append(dst, `],"cursor":`...)
	dst = wire.AppendString(dst, b.Cursor)
	if b.Ended {
		dst = append(dst, `,"ended":true`...)
	}
	if o := b.Older; o != nil {
		dst = strconv.AppendBool(append(dst, `,"has_older":`...), o.Retained)
		dst = strconv.AppendBool(append(dst, `,"older_expired":`...), o.Expired)
		dst = strconv.AppendUint(append(dst, `,"before":`...), o.Next.Offset, 10)
		dst = strconv.AppendUint(append(dst, `,"epoch":`...), o.Next.Epoch, 10)
	}
	return dst
}

// AppendLines appends a line with an envelope for each event, and one for each gap.
func AppendLines(dst []byte, items []broker.Item) []byte {
	for i := range items {
		if items[i].Gap != nil {
			dst = wire.AppendGapPush(dst, nil, items[i].Gap, "")
		} else {
			dst = append(dst, items[i].Event.Envelope()...)
			dst = wire.AppendEnvelopeEnd(dst, items[i].Cursor)
		}
		dst = append(dst, '\n')
	}
	return dst
}

// Gaps returns the gaps among items.
func Gaps(items []broker.Item) []protocol.Gap {
	var gaps []protocol.Gap
	for i := range items {
		if items[i].Gap != nil {
			gaps = append(gaps, *items[i].Gap)
		}
	}
	return gaps
}

// AppendCloudEvents appends a page as a batch of CloudEvents.
func AppendCloudEvents(dst []byte, items []broker.Item) []byte {
	dst = append(dst, '[')
	for i := range items {
		if i > 0 {
			dst = append(dst, ',')
		}
		if items[i].Gap != nil {
			dst = wire.AppendCloudGap(dst, items[i].Gap, items[i].Cursor)
		} else {
			dst = wire.AppendCloudEventAt(dst, &items[i].Event.Event, items[i].Cursor)
		}
	}
	return append(dst, ']', '\n')
}
