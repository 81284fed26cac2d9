package query

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"net/url"
	"strconv"
	"time"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// maxStatusAge is what any greater age counts as. A client whose clock has jumped can report one.
const maxStatusAge = 10 * 365 * 24 * time.Hour

// Attendee is what a reader asks for about presence. nil means nothing.
type Attendee struct {
	member string // member id; "": none
	Info   json.RawMessage
	watch  bool // get changes without being a member

	Status    json.RawMessage // set by the client, whatever its token says
	StatusSet time.Time       // when the client set Status, by this node's clock; zero: it has not said
	// Capacity is for protocols whose member lists have no pages; see [api.Entry]. If it is
	// set, a subscription that misses changes fails instead of receiving a new list.
	Capacity int
}

// parseAttendee parses presence=1 or presence=watch, with watch=, member=, info=, status= and status_age_ms=.
func parseAttendee(v url.Values) (*Attendee, error) {
	watch := v.Get("presence") == "watch"
	if !watch {
		if on, err := api.ParseBool(v, "presence"); err != nil {
			return nil, protocol.BadRequest.Errorf("%s to join or not, or watch to receive changes without joining", api.ErrorOf(err).Detail)
		} else if !on {
			return nil, nil
		}
		var err error
		if watch, err = api.ParseBool(v, "watch"); err != nil {
			return nil, err
		}
	}
	a, err := NewAttendee(v.Get("member"), []byte(v.Get("info")), watch)
	if err == nil {
		a.Status, err = wire.CheckStatus([]byte(v.Get("status")))
	}
	if err == nil {
		a.StatusSet, err = parseStatusAge(v.Get("status_age_ms"), time.Now())
	}
	return a, err
}

// parseStatusAge returns the time that lies so many milliseconds back, or the zero time for "".
func parseStatusAge(text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	ms, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return time.Time{}, protocol.BadRequest.Errorf("status_age_ms is %s; send the whole milliseconds since the status was set, or omit it", protocol.Quote(text))
	}
	return now.Add(-time.Duration(min(ms, uint64(maxStatusAge.Milliseconds()))) * time.Millisecond), nil
}

// NewAttendee checks a member id and info.
func NewAttendee(member string, info []byte, watch bool) (*Attendee, error) {
	if member != "" {
		if err := wire.CheckMember(member); err != nil {
			return nil, err
		}
	}
	compact, err := wire.CheckInfo(info)
	if err != nil {
		return nil, err
	}
	return &Attendee{member: member, Info: compact, watch: watch}, nil
}

// MemberID returns the member id, "" for a client that only watches. A client without an
// id gets a random one if told is true: the transport can tell it to the client, which
// needs it to come back. Otherwise this is an error.
func (a *Attendee) MemberID(told bool) (string, error) {
	switch {
	case a.watch:
		return "", nil
	case a.member == "" && told:
		return anonymous(), nil
	}
	return a.member, wire.CheckMember(a.member)
}

// Identify sets the member id and info from the client's token.
func (a *Attendee) Identify(p *auth.Principal) error {
	if a == nil {
		return nil
	}
	if p.Subject == "" && !a.watch {
		return protocol.Forbidden.Errorf("the token has no sub, so the client cannot join presence; use a token with a sub, or watch without joining (presence=watch)")
	}
	a.member = p.Subject
	if p.Info != nil {
		a.Info = p.Info
	}
	if a.watch {
		return nil
	}
	return wire.CheckMember(a.member)
}

// anonymous returns a random member id.
func anonymous() string {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return "anonymous-" + hex.EncodeToString(b[:])
}
