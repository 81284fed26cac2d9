package protocol

import (
	"errors"
	"fmt"
	"net/http"
	"time"
)

// A Code names the reason of a refusal. Codes are stable: new ones may be added, but
// none changes its meaning.
type Code string

// The codes, each with its HTTP status (see [Code.Status]).
const (
	BadTopic           Code = "bad_topic"            // 400: not a topic or pattern
	TooManyTopics      Code = "too_many_topics"      // 400: more than one subscription may have
	BadCursor          Code = "bad_cursor"           // 400: not a cursor or another start position
	BadRequest         Code = "bad_request"          // 400: a parameter or command is malformed
	BadJSON            Code = "bad_json"             // 400: the body is not the JSON it should be
	BadEventID         Code = "bad_event_id"         // 400
	BadEventType       Code = "bad_event_type"       // 400
	BadContentType     Code = "bad_content_type"     // 400
	BadHeader          Code = "bad_header"           // 400
	BadMember          Code = "bad_member"           // 400: not a possible id of a member
	BadInfo            Code = "bad_info"             // 400: the info of a member is too long, or no JSON
	BadReceipt         Code = "bad_receipt"          // 400: not a receipt of this consumer
	BadSubprotocol     Code = "bad_subprotocol"      // 400: no offered WebSocket subprotocol is known
	BadHandshake       Code = "bad_handshake"        // 400: not a WebSocket handshake
	TokenInURL         Code = "token_in_url"         // 400: tokens must not stand in URLs, which are logged
	Unauthorized       Code = "unauthorized"         // 401: no token, key or ticket came with the request
	BadToken           Code = "bad_token"            // 401: the token, key or ticket is not valid here
	BadSignature       Code = "bad_signature"        // 401: an inbound webhook is not signed with a secret of its source
	TokenExpired       Code = "token_expired"        // 401: get a new one
	Forbidden          Code = "forbidden"            // 403
	OriginNotAllowed   Code = "origin_not_allowed"   // 403
	PresenceOff        Code = "presence_off"         // 403: the topic's policy has turned presence off
	NoSuchRoute        Code = "no_such_route"        // 404: the path is not part of the API
	NoSuchSchedule     Code = "no_such_schedule"     // 404: no event is pending under the key
	NoSuchTopic        Code = "no_such_topic"        // 404
	NoSuchSource       Code = "no_such_source"       // 404
	NoSuchPolicy       Code = "no_such_policy"       // 404
	NoSuchNode         Code = "no_such_node"         // 404
	NoSuchWebhook      Code = "no_such_webhook"      // 404
	NoSuchConsumer     Code = "no_such_consumer"     // 404
	NoSuchRevocation   Code = "no_such_revocation"   // 404
	NoSuchConnection   Code = "no_such_connection"   // 404: it has ended, or its node has
	Disconnected       Code = "disconnected"         // 403: an operator has ended the connection
	MethodNotAllowed   Code = "method_not_allowed"   // 405
	NotAcceptable      Code = "not_acceptable"       // 406
	RequestTimeout     Code = "request_timeout"      // 408: the request took too long to arrive
	Conflict           Code = "conflict"             // 409
	UpgradePending     Code = "upgrade_pending"      // 409: the feature needs every node to be upgraded first
	TopicEnded         Code = "topic_ended"          // 409: the topic has ended and accepts no more events
	ScheduleFull       Code = "schedule_full"        // 409: the partition has no room for another pending event
	LeaseLost          Code = "lease_lost"           // 409: the receipt's lease is over
	ProducerFenced     Code = "producer_fenced"      // 403: the producer has begun a newer epoch, in another process
	SequenceMismatch   Code = "sequence_mismatch"    // 409: not the producer's next sequence number
	EventsGone         Code = "events_gone"          // 410: events are gone, and the reader asked for an error then
	OffsetMismatch     Code = "offset_mismatch"      // 412: If-Match is not the topic's last offset
	PayloadTooLarge    Code = "payload_too_large"    // 413
	BadMediaType       Code = "bad_media_type"       // 415: the route does not take this content type
	UpgradeRequired    Code = "upgrade_required"     // 426: a WebSocket handshake without the header Upgrade
	BadExpectation     Code = "bad_expectation"      // 417: only Expect: 100-continue is known
	HeadTooLarge       Code = "head_too_large"       // 431: the request's line and headers are too long
	TooManyRequests    Code = "too_many_requests"    // 429
	TooManyConnections Code = "too_many_connections" // 429: from one address, or to the node
	BacklogFull        Code = "backlog_full"         // 429: the topic's unfinished events have reached their bound; nothing was stored
	Internal           Code = "internal"             // 500: a bug in pushd
	NotImplemented     Code = "not_implemented"      // 501: a transfer encoding other than chunked
	NoLeader           Code = "no_leader"            // 503: the partition has no leader at the moment; nothing was stored
	OutcomeUnknown     Code = "outcome_unknown"      // 503: the event may be stored; publish it again with the same id
	Overloaded         Code = "overloaded"           // 503: a queue is full; nothing was stored
	DiskFull           Code = "disk_full"            // 503
	MemoryFull         Code = "memory_full"          // 503: a node has no memory for new topics or scheduled events; nothing was stored
	ShuttingDown       Code = "shutting_down"        // 503
	TooManyReaders     Code = "too_many_readers"     // 503
	StoreTimeout       Code = "timeout"              // 504: no quorum in time; the event may be stored
	BadVersion         Code = "bad_version"          // 505: not a version of HTTP that pushd speaks
)

// Status returns the HTTP status of answers with this code.
func (c Code) Status() int {
	switch c {
	case Unauthorized, BadToken, BadSignature, TokenExpired:
		return http.StatusUnauthorized
	case Forbidden, OriginNotAllowed, PresenceOff, ProducerFenced, Disconnected:
		return http.StatusForbidden
	case NoSuchRoute, NoSuchSchedule, NoSuchTopic, NoSuchSource, NoSuchPolicy, NoSuchNode, NoSuchWebhook, NoSuchConsumer, NoSuchConnection, NoSuchRevocation:
		return http.StatusNotFound
	case MethodNotAllowed:
		return http.StatusMethodNotAllowed
	case NotAcceptable:
		return http.StatusNotAcceptable
	case RequestTimeout:
		return http.StatusRequestTimeout
	case Conflict, SequenceMismatch, UpgradePending, TopicEnded, LeaseLost, ScheduleFull:
		return http.StatusConflict
	case EventsGone:
		return http.StatusGone
	case OffsetMismatch:
		return http.StatusPreconditionFailed
	case PayloadTooLarge:
		return http.StatusRequestEntityTooLarge
	case BadMediaType:
		return http.StatusUnsupportedMediaType
	case UpgradeRequired:
		return http.StatusUpgradeRequired
	case BadExpectation:
		return http.StatusExpectationFailed
	case HeadTooLarge:
		return http.StatusRequestHeaderFieldsTooLarge
	case TooManyRequests, TooManyConnections, BacklogFull:
		return http.StatusTooManyRequests
	case Internal:
		return http.StatusInternalServerError
	case NotImplemented:
		return http.StatusNotImplemented
	case NoLeader, OutcomeUnknown, Overloaded, DiskFull, MemoryFull, ShuttingDown, TooManyReaders:
		return http.StatusServiceUnavailable
	case StoreTimeout:
		return http.StatusGatewayTimeout
	case BadVersion:
		return http.StatusHTTPVersionNotSupported
	}
	return http.StatusBadRequest
}

// Errorf returns an error with this code. The text is for people: it says which value
// is wrong, and what to do.
func (c Code) Errorf(format string, args ...any) *Error {
	e := &Error{Code: c, Detail: fmt.Sprintf(format, args...)}
	switch c.Status() {
	case http.StatusTooManyRequests, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		e.RetryAfter = time.Second
	}
	return e
}

// An Error is a refusal that clients see: application/problem+json (RFC 9457) over
// HTTP, an error reply on a WebSocket.
type Error struct {
	Code       Code
	Detail     string
	RetryAfter time.Duration // how long to wait before trying again; 0 if that will not help, or no wait is needed
	Expected   *uint64       // the offset or sequence number that would have been right; nil if none was given
}

// Expecting sets the number that would have been right.
func (e *Error) Expecting(n uint64) *Error {
	e.Expected = &n
	return e
}

// Error returns the code and the detail.
func (e *Error) Error() string { return string(e.Code) + ": " + e.Detail }

// Is reports whether target is an *Error of the same code, so that
// errors.Is(err, &Error{Code: NoLeader}) works through wrapping.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Code == e.Code
}

// CodeOf returns the code of the [Error] that err wraps, [Internal] if it wraps none,
// and "" if err is nil.
func CodeOf(err error) Code {
	if err == nil {
		return ""
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return Internal
}
