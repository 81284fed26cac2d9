package session

import (
	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// MembersQuery asks for a page of a topic's members.
type MembersQuery struct {
	Topic, After string
	Limit        int     // 0 returns only their number
	Info         []byte  // if not empty, it replaces the client's own info first
	Status       []byte  // the same for its status
	Sub          *uint64 // the subscription that Info and Status apply to; nil: all
}

// Members lists a topic's members.
func (s *Session) Members(q MembersQuery, done func(protocol.PresenceList, error)) {
	var list protocol.PresenceList
	err := s.authorizeMembers(q.Topic, len(q.Info) > 0)
	if err == nil && len(q.Info)+len(q.Status) > 0 {
		err = s.updateMember(q)
	}
	if err != nil {
		done(list, err)
		return
	}
	h := s.hub
	s.run(func() (err error) {
		list, err = api.MembersOf(h.Running, h.Presence, q.Topic, q.After, q.Limit)
		return err
	}, func(err error) { done(list, err) })
}

func (s *Session) updateMember(q MembersQuery) error {
	info, err := wire.CheckInfo(q.Info)
	if err != nil {
		return err
	}
	status, err := wire.CheckStatus(q.Status)
	if err != nil {
		return err
	}
	if err := s.principal.Spend(1); err != nil { // every member receives the change, like an event
		return err
	}
	found := false
	for sub := range s.all {
		if q.Sub != nil && (sub.id == nil || *sub.id != *q.Sub) {
			continue
		}
		one := sub.presence().in(q.Topic)
		if found = found || one != nil; one != nil && info != nil {
			one.Update(info)
		}
		if one != nil && status != nil {
			one.SetStatus(status)
		}
	}
	if !found && q.Sub != nil {
		return protocol.BadRequest.Errorf("subscription %d is not present in %s; sub is the id of a subscribe command with presence", *q.Sub, protocol.Quote(q.Topic))
	}
	if !found {
		return protocol.BadRequest.Errorf("this connection is not present in %s; subscribe to it with presence first", protocol.Quote(q.Topic))
	}
	return nil
}
