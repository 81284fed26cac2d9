package pusher

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/protocol"
)

// onlineMember is the one member that all connections of a user share in the user's topic.
const onlineMember = "online"

// user is the state of a signed-in connection.
type user struct {
	id, topic string
	info      json.RawMessage
	watchlist *watchlist // nil: it watches nobody
	presence  []api.Attendance
}

func (c *client) signIn(a *arguments) {
	u, err := c.authenticate(a)
	if err != nil {
		c.list(protocol.OperationConnect, "", err)
		c.reject(codeUnauthorized, err)
		return
	}
	success := frame{event: "pusher:signin_success", data: `{"user_data":` + quote(string(a.UserData)) + `}`}.append(nil)
	if c.user != nil {
		c.socket.Send(success)
		return
	}
	c.await(func(ctx context.Context) error { return u.join(ctx, c.app.service.options.Presence) }, func(err error) {
		if err != nil {
			c.list(protocol.OperationConnect, "", err)
			if u.leave(); isTemporary(err) {
				c.close(codeOverCapacity, api.ErrorOf(err).Detail)
			}
			c.reject(codeUnauthorized, err)
			return
		}
		c.user = u
		c.socket.Session().SignedIn()
		c.app.registry.signIn(c, u.id)
		c.socket.Send(success)
		if u.watchlist != nil {
			u.watchlist.start()
		}
	}, u.leave)
}

func (c *client) authenticate(a *arguments) (u *user, err error) {
	if err := c.accepted.checkAuth(a.Auth, c.socketID()+"::user::"+string(a.UserData), "socket_id::user::user_data"); err != nil {
		return nil, err
	}
	var data struct {
		ID        userID                            `json:"id"`
		Info      json.RawMessage                   `json:"user_info"`
		Watchlist [maxWatchlist + 1]element[userID] `json:"watchlist"`
	}
	if err := decode(a.UserData, &data, "user_data", `{"id":"…","user_info":{…},"watchlist":["…"]}`); err != nil {
		return nil, err
	}
	u = &user{id: string(data.ID), watchlist: newWatchlist(c, valuesOf(data.Watchlist[:]))}
	switch {
	case u.id == "":
		return nil, protocol.BadMember.Errorf(`user_data requires an "id" that is a non-empty string`)
	case c.user != nil && c.user.id != u.id:
		return nil, protocol.Forbidden.Errorf("this connection is signed in as %s; reconnect to change the user", protocol.Quote(c.user.id))
	}
	if u.topic, err = topicOf(c.app.id, userPrefix+u.id); err != nil {
		return nil, err
	}
	u.info, err = compactInfo(data.Info)
	return u, err
}

// join puts the user online and starts watching. Call leave also after an error.
func (u *user) join(ctx context.Context, p api.Presence) (err error) {
	u.presence, _, err = p.Enter(ctx, api.Entry{Topics: []string{u.topic}, ID: onlineMember})
	if err != nil || u.watchlist == nil {
		return err
	}
	watches, err := u.watchlist.watch(ctx, p)
	u.presence = slices.Concat(u.presence, watches)
	return err
}

func (u *user) leave() {
	for _, a := range u.presence {
		a.Leave(departureGrace)
	}
}

// terminate closes a connection that uses a user ID. A sign-in overrides presence memberships,
// whose IDs may then mean something else.
func (c *client) terminate(id string) {
	if c.user == nil || c.user.id == id {
		c.socket.Session().UnsubscribeAll() // without a grace period: the client will not reconnect
		c.socket.Session().Conn().UserDisconnected(protocol.CloseReason(protocol.Disconnected))
		c.close(codeUnauthorized, "the application has terminated this user's connections")
	}
}
