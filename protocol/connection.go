package protocol

import "time"

// Transport is the way in which a connection gets events.
type Transport string

// The transports. A connection that gets none is [TransportHTTP]: it is idle, or
// a request such as a publish is under way.
const (
	TransportWebSocket Transport = "websocket"
	TransportSSE       Transport = "sse"
	TransportLongPoll  Transport = "long_poll"
	TransportHTTP      Transport = "http"
)

// Connection is one client connection of a [ConnectionList]. A reader over
// HTTP/2 is listed by its stream, as if it had a connection of its own.
type Connection struct {
	ID           string    `json:"id"`               // for DELETE /v1/connections/{id}, at any node
	Node         string    `json:"node"`             // name
	Addr         string    `json:"addr"`             // host:port of the client, as far as PROXY headers tell it, else of the socket's other end; "" by a Unix socket
	Transport    Transport `json:"transport"`        // websocket, sse, long_poll or http
	Sub          string    `json:"sub"`              // the token's sub, or member= where authentication is off; "" if there is none
	Topics       []string  `json:"topics"`           // topics and patterns that it reads, at most 20 of them
	TopicCount   int       `json:"topic_count"`      // of all topics and patterns that it reads
	Filters      []string  `json:"filters,omitzero"` // of its filtered subscriptions, at most 20, each as TOPIC,TOPIC?type=…&header.NAME=…; nil: its node is too old to say
	PendingBytes int       `json:"pending_bytes"`    // waiting for a client that reads too slowly
	Since        time.Time `json:"since"`            // when it, or its stream or WebSocket, began, in whole seconds
}

// ConnectionList is GET /v1/connections?node=&topic=&sub=&limit=&after=: the
// client connections of all nodes, by node and then in no meaningful order.
//
//	{"connections":[{"id":"n1.0.7.3","node":"n1","addr":"192.0.2.7:50122","transport":"sse","sub":"ann",
//	  "topics":["orders.*"],"topic_count":1,"filters":["orders.*?type=paid"],"pending_bytes":0,"since":"2026-01-02T15:04:05Z"}],
//	 "total":1}
type ConnectionList struct {
	Connections []Connection `json:"connections"`
	Total       int          `json:"total"`             // connections that match, on all pages
	Next        string       `json:"next,omitempty"`    // after= of the next page; "" on the last one
	Missing     []string     `json:"missing,omitempty"` // names of living nodes that did not answer within a second
}

// ConnectionQuery selects connections. Empty fields select all.
type ConnectionQuery struct {
	Node  string `json:"node,omitempty"`  // name or id
	Topic string `json:"topic,omitempty"` // a topic or pattern: those that read it, or a part of it
	Sub   string `json:"sub,omitempty"`
	After string `json:"after,omitempty"` // id of the last connection of the page before
	Limit int    `json:"limit,omitempty"` // 1 to 1,000; the default is 100
}

// Stats is GET /v1/stats?since=15m: what the clients of each node did lately.
// Nodes keep 15 minutes in memory, in intervals of StepMS that begin at the same
// times at all nodes. A rate per second is a count * 1000 / step_ms.
//
//	{"step_ms":5000,
//	 "cluster":[{"time":"2026-01-02T15:04:05Z","published":5000,"delivered":70000,"publish_p50_ms":1.4,"publish_p99_ms":9.5,
//	   "connections":{"websocket":120,"sse":40,"long_poll":3,"http":8}}],
//	 "nodes":[{"node":"n1","samples":[…like those of cluster…]}]}
type Stats struct {
	StepMS  int64         `json:"step_ms"`
	Cluster []StatsSample `json:"cluster"`           // all nodes together, oldest first
	Nodes   []NodeStats   `json:"nodes"`             // by name
	Missing []string      `json:"missing,omitempty"` // names of living nodes that did not answer within a second; Cluster is without them
}

// NodeStats is one node of [Stats].
type NodeStats struct {
	Node    string        `json:"node"`    // name
	Samples []StatsSample `json:"samples"` // oldest first; none from before the node was started
}

// StatsSample is one interval of [Stats].
type StatsSample struct {
	Time         time.Time         `json:"time"`           // the end of the interval
	Published    uint64            `json:"published"`      // events that clients published with success in the interval
	Delivered    uint64            `json:"delivered"`      // events written to clients in the interval, once for each client
	PublishP50MS float64           `json:"publish_p50_ms"` // time until a quorum had an event, median; 0 if nothing was stored
	PublishP99MS float64           `json:"publish_p99_ms"` // the same, 99th percentile
	Connections  map[Transport]int `json:"connections"`    // at the end of the interval; every transport is there

	ClientMemoryBytes      int64 `json:"client_memory_bytes"`       // held for clients at the end of the interval
	ClientMemoryLimitBytes int64 `json:"client_memory_limit_bytes"` // the budget for that; 0: none
}
