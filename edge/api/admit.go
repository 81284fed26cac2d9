package api

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// In the topics of Pusher apps, one header is like the sender: no publisher can set it.
const (
	PusherTopicPrefix = "pusher."
	PusherUserHeader  = "pusher-user"
)

// Admit decides whether a client may publish an event, and records in p what the broker
// needs to know about the client. Every publish path ends in it; restores do not. who is nil
// if authentication is off. It does not allocate for an ordinary event.
func (a *Publishing) Admit(who *auth.Principal, p *protocol.Publish) error {
	if err := a.admitSpent(who, p); err != nil {
		return err
	}
	return who.Spend(1)
}

// admitSpent is Admit for an event that has been counted against the rate limit.
func (a *Publishing) admitSpent(who *auth.Principal, p *protocol.Publish) error {
	if err := who.Require(auth.Publish, p.Event.Topic); err != nil {
		return cmp.Or(protocol.CheckTopic(p.Event.Topic), err)
	}
	if p.Schedule != nil {
		if err := who.Require(auth.Schedule, p.Event.Topic); err != nil {
			return err
		}
	}
	return a.admitPermitted(who, p)
}

// admitPermitted is Admit after the permission check.
func (a *Publishing) admitPermitted(who *auth.Principal, p *protocol.Publish) error {
	p.Event.Sender, p.Event.End = "", false // never a client's values
	dropPusherUser(&p.Event)
	if who != nil && !who.IsAPIKey() {
		p.Event.Sender = who.Subject
	}
	p.NoHistory = !who.MayReadHistory(p.Event.Topic)
	return wire.CheckEvent(&p.Event, a.EventBytes)
}

// dropPusherUser removes the header that Pusher clients trust as the user_id of a client event.
func dropPusherUser(e *protocol.Event) {
	isUser := func(h protocol.Header) bool { return strings.EqualFold(h.Name, PusherUserHeader) }
	if strings.HasPrefix(e.Topic, PusherTopicPrefix) && slices.ContainsFunc(e.Headers, isUser) {
		e.Headers = slices.DeleteFunc(slices.Clone(e.Headers), isUser) // requests may share the list
	}
}
