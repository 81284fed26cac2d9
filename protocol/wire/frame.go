package wire

import (
	"encoding/json"
	"net/url"

	"github.com/pushd/pushd/protocol"
)

// Subprotocols of WebSockets, in the order that the server prefers.
const (
	SubprotocolJSON   = "pushd.v1.json"
	SubprotocolBinary = "pushd.v1.binary"
	TokenSubprotocol  = "base64url.bearer.pushd." // a token follows; browsers have no other way to send one
)

// CloseCode is a WebSocket close code. After 3000–3499 clients should reconnect, after
// 3500–3999 they should not.
type CloseCode uint16

// The close codes that pushd sends.
const (
	CloseNormal       CloseCode = 1000
	CloseProtocol     CloseCode = 1002
	CloseBadData      CloseCode = 1007
	ClosePolicy       CloseCode = 1008
	CloseTooBig       CloseCode = 1009
	CloseInternal     CloseCode = 1011
	CloseDrain        CloseCode = 1012 // reason: {"after_ms":…}
	CloseOverloaded   CloseCode = 1013 // reconnect with backoff
	CloseTokenExpired CloseCode = 3005
	CloseTooSlow      CloseCode = 3008
	CloseNoPong       CloseCode = 3012
	CloseBadToken     CloseCode = 3500
	CloseBadRequest   CloseCode = 3501
	CloseDisconnected CloseCode = 3503 // by an operator
	CloseForbidden    CloseCode = 3507
)

// A Command is a JSON line that a client sends. Exactly one field besides ID is set.
type Command struct {
	ID          *uint64             `json:"id,omitempty"`
	Subscribe   *SubscribeCommand   `json:"subscribe,omitempty"`
	Unsubscribe *UnsubscribeCommand `json:"unsubscribe,omitempty"`
	Publish     *PublishCommand     `json:"publish,omitempty"`
	History     *HistoryCommand     `json:"history,omitempty"`
	Presence    *PresenceCommand    `json:"presence,omitempty"`
	Refresh     *RefreshCommand     `json:"refresh,omitempty"`
	Ping        *struct{}           `json:"ping,omitempty"`
}

// SubscribeCommand starts a subscription. The reply is {"subscribed":…}.
type SubscribeCommand struct {
	Topics   []string        `json:"topics"`
	After    string          `json:"after,omitempty"`
	Presence bool            `json:"presence,omitempty"`
	Member   string          `json:"member,omitempty"` // with presence, where there are no tokens: id of the member
	Watch    bool            `json:"watch,omitempty"`  // with presence: be told of members without being one
	Info     json.RawMessage `json:"info,omitempty"`   // with presence: what the member tells others about itself
	Status   json.RawMessage `json:"status,omitempty"` // with presence: like Info, but a token does not override it
	// StatusAgeMS says how long ago the client set Status, so that a reconnect does not make it the newest; nil: now.
	StatusAgeMS *uint64 `json:"status_age_ms,omitempty"`
	Envelope    *bool   `json:"envelope,omitempty"`
	OnGap       string  `json:"on_gap,omitempty"` // "error" ends the subscription at a gap; "" continues
	Filter
	Deletions bool `json:"deletions,omitempty"` // report the deletion of a topic as a gap, even if no event is lost

	Options url.Values `json:"-"` // set by decoding: the command as the parameters of a URL, see [ReadOptions]
}

// UnsubscribeCommand removes topics from all subscriptions. With Sub it applies to one
// subscription, and ends it if there are no topics.
type UnsubscribeCommand struct {
	Topics []string `json:"topics"`
	Sub    *uint64  `json:"sub,omitempty"` // id of the subscribe command; requires [FeatureUnsubscribeSub]
}

// PublishCommand publishes an event. The reply is {"published":…}.
type PublishCommand struct {
	Topic       string            `json:"topic"`
	Data        json.RawMessage   `json:"data,omitempty"`
	DataBase64  []byte            `json:"data_base64,omitempty"`
	Type        string            `json:"type,omitempty"`
	ContentType string            `json:"content_type,omitempty"`
	Headers     map[string]string `json:"headers,omitempty"`
	EventID     string            `json:"event_id,omitempty"`
	Ack         string            `json:"ack,omitempty"`      // "quorum" (default) or "none"
	IfMatch     *uint64           `json:"if_match,omitempty"` // the topic's last offset; requires [FeaturePublishIfMatch]

	// These schedule the event, see [ParseSchedule]. They require [FeaturePublishSchedule].
	Delay       string `json:"delay,omitempty"`      // a duration with its unit, such as 10m
	PublishAt   string `json:"publish_at,omitempty"` // a time, such as 2026-01-02T15:04:05Z
	ScheduleKey string `json:"schedule_key,omitempty"`

	emptyKey bool // set by decoding: schedule_key is "", not absent
	oddKey   bool // set by decoding: schedule_key is neither a string nor a number
}

// Event returns the event to publish.
func (p *PublishCommand) Event() (protocol.Event, error) {
	v := Envelope{Topic: p.Topic, ID: p.EventID, Type: p.Type, ContentType: p.ContentType, Headers: p.Headers, Data: p.Data, DataBase64: p.DataBase64}
	return v.Event()
}

// HistoryCommand reads a page of a topic. The reply is {"history":…}, a [Page] without
// up_to_date.
type HistoryCommand struct {
	Topic   string `json:"topic"`
	After   string `json:"after,omitempty"`
	Limit   int    `json:"limit,omitempty"`
	Before  string `json:"before,omitempty"` // an offset or "latest": the page ends before it; excludes After
	Epoch   uint64 `json:"epoch,omitempty"`  // with Before: the epoch of that offset; 0: any
	*Filter        // nil: all events

	Options *url.Values `json:"-"` // as in [SubscribeCommand]; a pointer keeps the struct comparable
}

// PresenceCommand lists the members of a topic. The reply is {"presence":…}, a
// [protocol.PresenceList]. Info, if given, first replaces the info of the member that
// asks.
type PresenceCommand struct {
	Topic string          `json:"topic"`
	After string          `json:"after,omitempty"` // next of the page before
	Limit int             `json:"limit,omitempty"`
	Info  json.RawMessage `json:"info,omitempty"`

	Status json.RawMessage `json:"status,omitempty"` // replaces the status in the same way; null clears it
	Sub    *uint64         `json:"sub,omitempty"`    // id of the subscribe command that Info and Status apply to; nil: all in the topic
}

// RefreshCommand replaces the connection's token by another one with the same sub. The
// reply is {"refreshed":…}, a [TokenTime].
type RefreshCommand struct {
	Token string `json:"token"`
}

// A Push is a JSON line that a server sends: a reply if it has an ID, otherwise
// something that happened.
type Push struct {
	ID           *uint64            `json:"id,omitempty"`
	Sub          *uint64            `json:"sub,omitempty"` // id of the subscribe that it belongs to, if the connection has several
	Subscribed   *Subscribed        `json:"subscribed,omitempty"`
	Unsubscribed *struct{}          `json:"unsubscribed,omitempty"`
	Published    *PublishResult     `json:"published,omitempty"`
	History      *Page              `json:"history,omitempty"`
	Pong         *struct{}          `json:"pong,omitempty"`
	Error        *Problem           `json:"error,omitempty"`
	Event        *Envelope          `json:"event,omitempty"`
	Gap          *protocol.Gap      `json:"gap,omitempty"`
	Cursor       string             `json:"cursor,omitempty"` // after the gap
	Presence     *protocol.Presence `json:"presence,omitempty"`
	Drain        *Drain             `json:"drain,omitempty"`
	Refreshed    *TokenTime         `json:"refreshed,omitempty"`
	Token        *TokenTime         `json:"token,omitempty"`    // the token expires soon
	Position     *Position          `json:"position,omitempty"` // a filtered subscription has skipped events up to here
	Ended        *Position          `json:"ended,omitempty"`    // the subscription has passed the end of all its topics, and is closed
	Hello        *Hello             `json:"hello,omitempty"`
}

// Hello is the first message of a socket whose URL has hello=1.
type Hello struct {
	Features             []string `json:"features"`
	MaxEventBytes        int      `json:"max_event_bytes"`
	MaxMessageBytes      int      `json:"max_message_bytes"` // of a message in one frame; a larger one closes the socket
	MaxSubscriptions     int      `json:"max_subscriptions"`
	MaxCommandsPerSecond int      `json:"max_commands_per_second"` // more close the socket; 0: no limit
}

// The features in a [Hello].
const (
	FeatureUnsubscribeSub  = "unsubscribe_sub"
	FeaturePublishIfMatch  = "publish_if_match"
	FeaturePublishSchedule = "publish_schedule"
)

// Position is a subscription's cursor, sent without an event.
type Position struct {
	Cursor string `json:"cursor"`
}

// TokenTime is what is left of a token's time, in milliseconds.
type TokenTime struct {
	ExpiresInMS int64 `json:"expires_in_ms"`
}

// Subscribed answers a subscribe.
type Subscribed struct {
	Cursor     string                  `json:"cursor"`
	Recovering bool                    `json:"recovering"`         // the reader asked for what was before
	Recovered  bool                    `json:"recovered"`          // and none of it is missing; what is, comes as gaps
	Presence   []protocol.PresenceList `json:"presence,omitempty"` // asked for: the first page of each topic
}

// Drain tells a client to move to another node.
type Drain struct {
	AfterMS int64 `json:"after_ms"`
}
