package edge

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/internal/httpconn"
	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/edge/internal/session"
	"github.com/pushd/pushd/edge/limits"
	"github.com/pushd/pushd/edge/stats"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/input"
)

// Clients lists and ends client connections of the whole cluster.
type Clients interface {
	Connections(ctx context.Context, q protocol.ConnectionQuery) (protocol.ConnectionList, error)
	// Disconnect ends a connection by its id.
	Disconnect(ctx context.Context, id string) error
	// Stats returns what clients did in the last period of this length.
	Stats(ctx context.Context, since time.Duration) (protocol.Stats, error)
}

// clientsAPI answers /v1/connections and /v1/stats.
type clientsAPI struct{ Clients }

func (a clientsAPI) routes() []api.Route {
	return []api.Route{
		{
			Path: "/v1/connections", AdminTopic: "$cluster", Methods: api.On(http.MethodGet, a.list),
			Options: map[string]api.Options{http.MethodGet: {Query: []string{"node", "topic", "sub", "after", "limit"}, Ignored: []string{"transport"}}}, // the console filters by itself
		},
		{Path: "/v1/connections/{id}", AdminTopic: "$cluster", Methods: api.On(http.MethodDelete, a.disconnect), Options: api.Takes(http.MethodDelete)},
		{Path: "/v1/stats", AdminTopic: "$cluster", Methods: api.On(http.MethodGet, a.stats), Options: api.Takes(http.MethodGet, "since")},
	}
}

// list answers GET /v1/connections?node=&topic=&sub=&limit=&after=.
func (a clientsAPI) list(w http.ResponseWriter, r *http.Request) error {
	values, limit, err := api.ParsePage(r)
	if err != nil {
		return err
	}
	q := protocol.ConnectionQuery{Node: values.Get("node"), Topic: values.Get("topic"), Sub: values.Get("sub"), After: values.Get("after"), Limit: limit}
	if q.Topic != "" {
		if _, err := protocol.ParseSelector(q.Topic); err != nil {
			return err
		}
	}
	if _, ok := ParseConnectionID(q.After); q.After != "" && !ok {
		return protocol.BadRequest.Errorf("after=%s: must be the value of next in the previous page", protocol.Quote(q.After))
	}
	list, err := a.Connections(r.Context(), q)
	return api.WriteAnswer(w, list, err)
}

// disconnect answers DELETE /v1/connections/{id}.
func (a clientsAPI) disconnect(w http.ResponseWriter, r *http.Request) error {
	return api.WriteDone(w, a.Disconnect(r.Context(), r.PathValue("id")))
}

// stats answers GET /v1/stats?since=.
func (a clientsAPI) stats(w http.ResponseWriter, r *http.Request) error {
	values, err := api.ParseQuery(r)
	if err != nil {
		return err
	}
	since := stats.Kept
	if text := values.Get("since"); text != "" {
		if since, err = input.Duration(text); err != nil || since <= 0 {
			return protocol.BadRequest.Errorf("since=%s: must be a duration such as 5m, at most %v", protocol.Quote(text), stats.Kept)
		}
	}
	stats, err := a.Stats(r.Context(), since)
	return api.WriteAnswer(w, stats, err)
}

// ConnectionID identifies a connection in the cluster.
type ConnectionID struct {
	Node string // name
	loop int
	conn loop.ID
}

func (i ConnectionID) String() string {
	return fmt.Sprintf("%s.%d.%d.%d", i.Node, i.loop, i.conn.Slot, i.conn.Gen)
}

// ParseConnectionID reads the id of a [protocol.Connection].
func ParseConnectionID(text string) (i ConnectionID, ok bool) {
	var numbers [3]uint64
	for n := len(numbers) - 1; n >= 0; n-- {
		dot := strings.LastIndexByte(text, '.')
		if dot < 0 {
			return i, false
		}
		var err error
		if numbers[n], err = strconv.ParseUint(text[dot+1:], 10, 32); err != nil {
			return i, false
		}
		text = text[:dot]
	}
	i = ConnectionID{Node: text, loop: int(numbers[0]), conn: loop.ID{Slot: int32(numbers[1]), Gen: uint32(numbers[2])}}
	return i, text != "" && i.conn.Slot >= 0
}

// before reports whether i comes before j in a list of connections.
func (i ConnectionID) before(j ConnectionID) bool {
	if i.Node != j.Node {
		return i.Node < j.Node
	}
	return i.loop < j.loop || i.loop == j.loop && i.conn.Slot < j.conn.Slot
}

// transportOf returns the transport of a connection. ok is false if the connection is
// closing or was refused.
func transportOf(c *loop.Conn) (t protocol.Transport, ok bool) {
	if s := session.Of(c); s != nil {
		return s.Kind(), true
	}
	_, ok = c.Handler().(*httpconn.Conn)
	return protocol.TransportHTTP, ok && c.Client.Refused() == limits.None
}

// countTransports calls count with the transport of each client connection.
func (s *Server) countTransports(count func(protocol.Transport)) {
	s.loops.EachConn(func(c *loop.Conn) {
		if t, ok := transportOf(c); ok {
			count(t)
		}
	})
}

// Connections lists connections of this node. node is its name.
func (s *Server) Connections(node string, q protocol.ConnectionQuery) protocol.ConnectionList {
	topic, _ := protocol.ParseSelector(q.Topic) // the error for "" does not matter: q.Topic is checked below
	after, _ := ParseConnectionID(q.After)
	list := protocol.ConnectionList{Connections: []protocol.Connection{}}
	s.loops.EachConn(func(c *loop.Conn) {
		transport, ok := transportOf(c)
		if !ok || !matches(session.Of(c), q, topic) {
			return
		}
		list.Total++
		at := ConnectionID{node, c.Loop().Number(), c.ID()}
		if q.After != "" && !after.before(at) {
			return
		}
		if len(list.Connections) == q.Limit {
			list.Next = list.Connections[q.Limit-1].ID
			return
		}
		list.Connections = append(list.Connections, describe(c, at, transport))
	})
	return list
}

// matches reports whether a session, which may be nil, passes the filters of a query.
func matches(s *session.Session, q protocol.ConnectionQuery, topic protocol.Selector) bool {
	switch {
	case s == nil:
		return q.Sub == "" && q.Topic == ""
	case q.Sub != "" && s.ClientName() != q.Sub:
		return false
	case q.Topic == "":
		return true
	}
	for t := range s.Topics {
		if topic.Covers(t) || t.Covers(topic) {
			return true
		}
	}
	return false
}

func describe(c *loop.Conn, at ConnectionID, t protocol.Transport) protocol.Connection {
	v := protocol.Connection{ID: at.String(), Node: at.Node, Transport: t, Topics: []string{}, Filters: []string{}, Since: time.Unix(int64(c.Since), 0).UTC(), PendingBytes: c.Backlog()}
	if a, ok := c.Addr().(*net.TCPAddr); ok {
		v.Addr = a.String()
	}
	if s := session.Of(c); s != nil {
		v.Sub = s.ClientName()
		for topic := range s.Topics {
			if v.TopicCount++; v.TopicCount <= maxListedTopics {
				v.Topics = append(v.Topics, topic.String())
			}
		}
		for topics, filter := range s.Filters {
			if len(v.Filters) < maxListedTopics {
				v.Filters = append(v.Filters, filterText(topics, filter))
			}
		}
	}
	return v
}

// filterText describes a filtered subscription in a bounded number of bytes.
func filterText(topics []protocol.Selector, filter *protocol.Filter) string {
	const partBytes = 256
	clip := func(text string) string {
		if len(text) <= partBytes {
			return text
		}
		return strings.ToValidUTF8(text[:partBytes], "") + "…"
	}
	var names []string
	for _, topic := range topics[:min(len(topics), maxListedTopics)] {
		names = append(names, topic.String())
	}
	return clip(strings.Join(names, ",")) + "?" + clip(filter.String())
}

// Disconnect ends a connection of this node. It returns false if there is none with
// this id. It tells the client not to reconnect, but an EventSource does anyway.
func (s *Server) Disconnect(i ConnectionID) (found bool) {
	for _, l := range s.loops.All() {
		if l.Number() != i.loop {
			continue
		}
		done := make(chan struct{})
		posted := l.Post(func() {
			defer close(done)
			if c := l.Find(i.conn); c != nil {
				l.Guard(i.conn, func() { found = disconnect(c) })
			}
		})
		if posted {
			<-done
		}
	}
	return found
}

func disconnect(c *loop.Conn) (wasOpen bool) {
	_, wasOpen = transportOf(c)
	if s := session.Of(c); s != nil {
		s.Disconnect(session.ByOperator)
	} else if wasOpen {
		c.Close()
	}
	return wasOpen
}

// remoteAddr returns the client's address of a request that net/http serves, nil if
// it has no IP address.
func remoteAddr(r *http.Request) net.Addr {
	at, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return nil
	}
	return net.TCPAddrFromAddrPort(at)
}
