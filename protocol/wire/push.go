package wire

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
)

// These functions append the lines that servers send over WebSockets. A [Push] decodes
// them. id and sub are left out if they are nil.

// AppendEventPush appends an event for a reader. [AppendEnvelope] has made envelope.
func AppendEventPush(dst []byte, sub *uint64, envelope []byte, cursor string) []byte {
	dst = appendNumber(append(dst, '{'), "sub", sub)
	dst = append(dst, `"event":`...)
	dst = append(dst, envelope...)
	dst = AppendEnvelopeEnd(dst, cursor)
	return append(dst, '}')
}

// AppendGapPush appends a gap for a reader, with the cursor after it, if there is one.
func AppendGapPush(dst []byte, sub *uint64, g *protocol.Gap, cursor string) []byte {
	dst = appendNumber(append(dst, '{'), "sub", sub)
	dst = append(dst, `"gap":`...)
	dst = AppendGap(dst, g)
	if cursor != "" {
		dst = AppendString(append(dst, `,"cursor":`...), cursor)
	}
	return append(dst, '}')
}

// AppendPositionPush appends the cursor of a subscription that has skipped events or, if ended, has finished.
func AppendPositionPush(dst []byte, sub *uint64, cursor string, ended bool) []byte {
	field := `"position":{"cursor":`
	if ended {
		field = `"ended":{"cursor":`
	}
	dst = appendNumber(append(dst, '{'), "sub", sub)
	return append(AppendString(append(dst, field...), cursor), '}', '}')
}

// AppendDrainPush appends the request to reconnect to another node.
func AppendDrainPush(dst []byte, d Drain) []byte {
	dst = append(dst, `{"drain":`...)
	dst = AppendDrain(dst, d)
	return append(dst, '}')
}

// AppendDrain appends the drain as a JSON object. It is the reason of a close, too.
func AppendDrain(dst []byte, d Drain) []byte {
	dst = append(dst, `{"after_ms":`...)
	dst = strconv.AppendInt(dst, d.AfterMS, 10)
	return append(dst, '}')
}

// AppendTokenPush appends the warning that the token expires soon.
func AppendTokenPush(dst []byte, t TokenTime) []byte {
	dst = append(dst, `{"token":`...)
	dst = AppendTokenTime(dst, t)
	return append(dst, '}')
}

// AppendTokenTime appends t as a JSON object.
func AppendTokenTime(dst []byte, t TokenTime) []byte {
	dst = append(dst, `{"expires_in_ms":`...)
	dst = strconv.AppendInt(dst, t.ExpiresInMS, 10)
	return append(dst, '}')
}

// AppendSubscribed appends the reply to a subscribe.
func AppendSubscribed(dst []byte, id *uint64, s *Subscribed) []byte {
	dst = appendNumber(append(dst, '{'), "id", id)
	dst = append(dst, `"subscribed":{"cursor":`...)
	dst = AppendString(dst, s.Cursor)
	dst = append(dst, `,"recovering":`...)
	dst = strconv.AppendBool(dst, s.Recovering)
	dst = append(dst, `,"recovered":`...)
	dst = strconv.AppendBool(dst, s.Recovered)
	for i := range s.Presence {
		separator := `,`
		if i == 0 {
			separator = `,"presence":[`
		}
		dst = AppendPresence(append(dst, separator...), &s.Presence[i])
	}
	if len(s.Presence) > 0 {
		dst = append(dst, ']')
	}
	return append(dst, '}', '}')
}

// AppendGapsField appends the gaps, if there are any, as a further field of an object.
func AppendGapsField(dst []byte, gaps []protocol.Gap) []byte {
	if len(gaps) == 0 {
		return dst
	}
	dst = append(dst, `,"gaps":[`...)
	for i := range gaps {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = AppendGap(dst, &gaps[i])
	}
	return append(dst, ']')
}

// AppendPublished appends the reply to a publish that succeeded.
func AppendPublished(dst []byte, id *uint64, p *protocol.Published) []byte {
	dst = appendNumber(append(dst, '{'), "id", id)
	dst = append(dst, `"published":`...)
	dst = AppendPublishedObject(dst, p)
	return append(dst, '}')
}

// AppendReply appends a reply whose value is encoded already.
func AppendReply(dst []byte, id *uint64, name string, object []byte) []byte {
	dst = appendNumber(append(dst, '{'), "id", id)
	dst = AppendString(dst, name)
	dst = append(dst, ':')
	dst = append(dst, object...)
	return append(dst, '}')
}

// AppendErrorReply appends a refusal of a command or, with sub, the end of a
// subscription.
func AppendErrorReply(dst []byte, id, sub *uint64, e *protocol.Error) []byte {
	dst = appendNumber(append(dst, '{'), "id", id)
	dst = appendNumber(dst, "sub", sub)
	dst = append(dst, `"error":`...)
	dst = AppendErrorObject(dst, e)
	return append(dst, '}')
}

// AppendErrorObject appends the error as it stands in WebSocket replies and in results
// of batches.
func AppendErrorObject(dst []byte, e *protocol.Error) []byte {
	dst = append(dst, `{"code":`...)
	dst = AppendString(dst, string(e.Code))
	dst = append(dst, `,"message":`...)
	dst = AppendString(dst, e.Detail)
	dst = appendRetry(dst, e)
	return append(dst, '}')
}

// AppendProblem appends the error as application/problem+json (RFC 9457). Its type is
// the address of the code's entry in the guide, which every node serves. It is the same
// for each request, since it names the problem (§3.1.1).
func AppendProblem(dst []byte, e *protocol.Error) []byte {
	title := strings.ReplaceAll(string(e.Code), "_", " ")
	dst = append(dst, `{"type":"/docs/errors#`...)
	dst = append(dst, e.Code...)
	dst = append(dst, `","title":`...)
	dst = AppendString(dst, title)
	dst = append(dst, `,"status":`...)
	dst = strconv.AppendInt(dst, int64(e.Code.Status()), 10)
	dst = append(dst, `,"code":`...)
	dst = AppendString(dst, string(e.Code))
	dst = append(dst, `,"detail":`...)
	if e.Detail == "" {
		dst = AppendString(dst, http.StatusText(e.Code.Status()))
	} else {
		dst = AppendString(dst, e.Detail)
	}
	dst = appendRetry(dst, e)
	return append(dst, '}')
}

// appendRetry appends when to try again, or with which number.
func appendRetry(dst []byte, e *protocol.Error) []byte {
	if e.Expected != nil {
		dst = append(dst, `,"expected":`...)
		dst = strconv.AppendUint(dst, *e.Expected, 10)
	}
	if e.RetryAfter <= 0 {
		return dst
	}
	dst = append(dst, `,"retry_after_ms":`...)
	return strconv.AppendInt(dst, e.RetryAfter.Milliseconds(), 10)
}

// appendNumber appends the first field of an object, unless n is nil.
func appendNumber(dst []byte, name string, n *uint64) []byte {
	if n == nil {
		return dst
	}
	dst = append(dst, '"')
	dst = append(dst, name...)
	dst = append(dst, '"', ':')
	dst = strconv.AppendUint(dst, *n, 10)
	return append(dst, ',')
}

// AppendPublishedObject appends p as a JSON object.
func AppendPublishedObject(dst []byte, p *protocol.Published) []byte {
	if p.ScheduleKey != "" {
		return appendScheduledResult(dst, p)
	}
	dst = append(dst, `{"topic":`...)
	dst = AppendString(dst, p.Topic)
	if p.Offset != 0 {
		dst = append(dst, `,"offset":`...)
		dst = strconv.AppendUint(dst, p.Offset, 10)
		dst = append(dst, `,"epoch":`...)
		dst = strconv.AppendUint(dst, p.Epoch, 10)
	}
	dst = append(dst, `,"id":`...)
	dst = AppendString(dst, p.ID)
	dst = append(dst, `,"time":"`...)
	dst = AppendTime(dst, p.Time.UnixNano())
	dst = append(dst, '"')
	if p.Cursor != "" {
		dst = append(dst, `,"cursor":`...)
		dst = AppendString(dst, p.Cursor)
	}
	dst = append(dst, `,"duplicate":`...)
	dst = strconv.AppendBool(dst, p.Duplicate)
	return append(dst, '}')
}

// AppendTime appends nanoseconds since 1970 as RFC 3339 in UTC.
func AppendTime(dst []byte, ns int64) []byte {
	return time.Unix(0, ns).UTC().AppendFormat(dst, time.RFC3339Nano)
}

// AppendGap appends the gap as a JSON object.
func AppendGap(dst []byte, g *protocol.Gap) []byte {
	dst = append(dst, `{"topic":`...)
	dst = AppendString(dst, g.Topic)
	dst = append(dst, `,"epoch":`...)
	dst = strconv.AppendUint(dst, g.Epoch, 10)
	dst = append(dst, `,"from":`...)
	dst = strconv.AppendUint(dst, g.From, 10)
	dst = append(dst, `,"to":`...)
	dst = strconv.AppendUint(dst, g.To, 10)
	dst = append(dst, `,"reason":`...)
	dst = AppendString(dst, string(g.Reason))
	if g.FromUnknown {
		dst = append(dst, `,"from_unknown":true`...)
	}
	return append(dst, '}')
}
