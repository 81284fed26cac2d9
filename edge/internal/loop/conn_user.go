package loop

import (
	"github.com/pushd/pushd/edge/internal/users"
	"github.com/pushd/pushd/protocol"
)

// BeginRequest counts a request for a user, whom the connection's further counts belong to.
func (c *Conn) BeginRequest(id users.ID, over users.Transport) {
	c.loop.users.Begin(&c.user, id, over, c.loop.Now())
}

// CountCommands counts commands of an open socket.
func (c *Conn) CountCommands(n int) { c.loop.users.Command(&c.user, n, c.loop.Now()) }

// CountEvents counts what the connection's user has published or was sent.
func (c *Conn) CountEvents(n users.Counts) { c.loop.users.Add(&c.user, n) }

// UserConnected counts the connection as an open subscriber of its user.
func (c *Conn) UserConnected() {
	if !c.Closed() {
		c.loop.users.Open(&c.user, c.loop.Now())
	}
}

// UserSignedIn moves an open subscriber to another user.
func (c *Conn) UserSignedIn(id users.ID) { c.loop.users.Rename(&c.user, id, c.loop.Now()) }

// UserDisconnected undoes UserConnected. The first reason counts, so call it before anything that closes the connection.
func (c *Conn) UserDisconnected(reason protocol.CloseReason) {
	c.loop.users.Close(&c.user, reason, c.loop.Now())
}

// FlushUsers makes the table of users current. Otherwise it lacks the turns that are in progress.
func (g *Group) FlushUsers() {
	for _, l := range g.All() {
		flushed := make(chan struct{})
		posted := l.Post(func() {
			defer close(flushed)
			l.users.Flush(l.Now())
		})
		if posted {
			<-flushed
		}
	}
}
