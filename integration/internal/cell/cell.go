// Package cell is the protocol between the suite receivers and its programs. A program is an application in one
// runtime. It runs cells, several at a time: each is one receiver, on one transport, under one condition.
//
// The test writes an [Order] per line to the program's standard input, and reads a [Report] per line from its standard
// output, both as JSON. A page uses a WebSocket instead. The program exits at the end of its input. A cell goes so:
//
//  1. The test sends start. The program creates a client for the cell.
//  2. The program reports ready once the receiver would get every later event, and reads nothing until it gets go.
//  3. The application reports each token as got, and performs the cell's action at each mark. The test holds back
//     the last quarter of the tokens until it has reported acted.
//  4. The test sends stop. The program closes the receiver, and reports done.
//
// A cell's topic is a resumable stream and a Pusher channel too. Its first event has the type "start". Tokens follow,
// of the type "token": each is a JSON string that begins with its offset and ends with its only space. The topic may
// end after the last token. Applications ignore the events that are not tokens, and never drop a repeated one.
//
// A cell of the table of answers is simpler. After start, its receiver shows a stream, and reports each view of it until stop.
package cell

// Action is what an application does when its handler gets a marked token, once per mark.
type Action string

// The actions. The handler of a subscription reports its token first; a worker's reports it only if it returns normally.
const (
	Slow        Action = "slow"        // the handler takes as long as the mark says
	Throw       Action = "throw"       // the handler throws, and the application continues as the guide says
	Publish     Action = "publish"     // the handler publishes to the topic "replies", and waits for that if it can
	Unsubscribe Action = "unsubscribe" // the handler closes its receiver, and a new one continues from its cursor
	Cancel      Action = "cancel"      // the same from outside the handler, after the mark's time; a component is remounted
	Timeout     Action = "timeout"     // later reads have the mark's time as their limit, until one has timed out
	Hide        Action = "hide"        // after the mark's time, the component is hidden for as long
)

// Cell says what to receive, and how.
type Cell struct {
	Receiver  string             `json:"receiver"`
	Transport string             `json:"transport"` // ws, sse, longpoll or poll; "" if the receiver has no choice
	URLs      []string           `json:"urls"`      // of the nodes
	Balancer  string             `json:"balancer"`  // host and port, for a client that takes only one node
	TokenURL  string             `json:"token_url"` // a GET returns the client's token
	Topic     string             `json:"topic"`
	After     string             `json:"after"`    // the cursor before the first token
	Consumer  string             `json:"consumer"` // of the tokens, for a worker
	Last      string             `json:"last"`     // the last token
	Backlog   bool               `json:"backlog"`  // all tokens are published between ready and go
	Gap       bool               `json:"gap"`      // the first tokens of the backlog are gone before go
	Action    Action             `json:"action"`
	Marks     map[string]float64 `json:"marks"` // milliseconds, by token

	SilenceMs int    `json:"silence_ms"` // after which an answer has stalled; 0 means the default
	Page      string `json:"page"`       // the URL of a recipe's page, for the receiver "frame"
}

// Gap is a range of offsets that the application has learned are gone.
type Gap struct {
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
}

// View is what the user sees of an answer.
type View struct {
	Text   string `json:"text"`
	Status string `json:"status"` // as in the snapshot of LiveStream
	Code   string `json:"code"`   // of the error, if the receiver has one
}

// Order is a line from the test.
type Order struct {
	ID    int   `json:"id"` // of the cell, from 1
	Start *Cell `json:"start,omitempty"`
	Go    bool  `json:"go,omitempty"`
	Stop  bool  `json:"stop,omitempty"` // it may come without go
}

// Report is a line from a program.
type Report struct {
	ID      int    `json:"id"` // 0 for an error that belongs to no cell
	Ready   bool   `json:"ready,omitempty"`
	Got     string `json:"got,omitempty"`     // one or more tokens, joined
	Attempt int    `json:"attempt,omitempty"` // of those tokens, from a worker
	Gap     *Gap   `json:"gap,omitempty"`
	Acted   bool   `json:"acted,omitempty"` // the action has happened, and is not just scheduled
	Shown   string `json:"shown,omitempty"` // all that a component has rendered, once that ends with the last token
	Error   string `json:"error,omitempty"` // a failure that is neither temporary nor the application's own
	View    *View  `json:"view,omitempty"`
	Done    bool   `json:"done,omitempty"`
}
