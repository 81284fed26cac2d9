package protocol

import (
	"cmp"
	"time"
)

// TransportPoll is a poll that does not wait. Only a [User] has it, since it holds no connection.
const TransportPoll Transport = "poll"

// UserID says who a user is. Exactly one field is set.
type UserID struct {
	Sub  string `json:"sub,omitempty"`  // a token's subject, a Pusher user, or member= where authentication is off
	Key  string `json:"key,omitempty"`  // the name of an API key
	Addr string `json:"addr,omitempty"` // the IP address of any other client; "local" for a Unix socket
}

// Name returns the field that is set.
func (id UserID) Name() string { return cmp.Or(id.Sub, id.Key, id.Addr) }

// User is what the nodes remember of one client.
type User struct {
	UserID
	Nodes       []string    `json:"nodes"` // names
	Transports  []Transport `json:"transports"`
	Connections int         `json:"connections"` // open sockets, streams and waiting polls

	UserActivity
	Gaps   uint64       `json:"gaps"`   // written to it
	Recent UserActivity `json:"recent"` // of about the last minute

	LastSeen  time.Time  `json:"last_seen"`           // its last request, command or close, in whole seconds
	LastSent  time.Time  `json:"last_sent,omitzero"`  // the last event or gap that was written to it
	LastClose *UserClose `json:"last_close,omitzero"` // of its last socket or stream
}

// UserActivity counts what a user did.
type UserActivity struct {
	Requests  uint64 `json:"requests"`  // and commands, including refused ones
	Published uint64 `json:"published"` // events that were accepted from it
	Sent      uint64 `json:"sent"`      // events that were written to its connections, which it need not have processed
}

// UserClose is the end of a socket or stream.
type UserClose struct {
	Time      time.Time   `json:"time"`
	Transport Transport   `json:"transport"`
	Reason    CloseReason `json:"reason"`
}

// CloseReason says why a socket or stream ended. It is one of the constants below, or a [Code].
type CloseReason string

// The reasons that are no error codes.
const (
	ClosedByClient           CloseReason = "client_closed"       // the client, or something between it and the node
	ClosedTooSlow            CloseReason = "too_slow"            // the client stopped reading, or left a message unfinished
	ClosedNoPong             CloseReason = "no_pong"             // it did not respond to a ping
	ClosedProtocolError      CloseReason = "protocol_error"      // it broke the rules of WebSocket or HTTP/2
	ClosedPermissionsChanged CloseReason = "permissions_changed" // its API key got other permissions
	ClosedToReconnect        CloseReason = "reconnect"           // a Pusher client was told to reconnect, because a subscription failed or its app changed
	ClosedEnded              CloseReason = "ended"               // its topics have ended or were deleted
)

// UserSort is an order of users, the highest first.
type UserSort string

// The orders. All but the first use [User.Recent].
const (
	SortLastSeen  UserSort = "last_seen"
	SortRequests  UserSort = "requests"
	SortPublished UserSort = "published"
	SortSent      UserSort = "sent"
)

// Rank returns the figure by which a user with some recent activity is sorted.
func (s UserSort) Rank(recent UserActivity, lastSeen time.Time) uint64 {
	switch s {
	case SortRequests:
		return recent.Requests
	case SortPublished:
		return recent.Published
	case SortSent:
		return recent.Sent
	}
	return uint64(max(lastSeen.Unix(), 0))
}

// UserQuery selects users. Empty fields select all.
type UserQuery struct {
	Sub   string   `json:"sub,omitempty"`   // a [UserID.Name]
	Node  string   `json:"node,omitempty"`  // name or id
	Sort  UserSort `json:"sort,omitempty"`  // the default is SortLastSeen
	Limit int      `json:"limit,omitempty"` // 1 to 1,000; the default is 100
}

// UserList is GET /v1/users?sub=&node=&sort=&limit=: the users of all nodes, merged.
type UserList struct {
	Users []User `json:"users"`
	// CompleteSince is the latest time at which a node started, stopped or forgot a user. Earlier activity may be missing.
	CompleteSince time.Time `json:"complete_since,omitzero"`
	Missing       []string  `json:"missing,omitempty"` // names of nodes that are down, did not respond, or run a release without this list
}
