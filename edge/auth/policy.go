package auth

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/pushd/pushd/protocol"
)

const (
	subPlaceholder = "{sub}"
	readRights     = Subscribe | History | Presence
)

// policy holds the permissions that the node's settings grant. It is immutable.
type policy struct {
	names    claimNames
	public   []grant            // for every client
	tokens   []grant            // for every token: public, and the defaults without {sub}
	personal map[string]rights  // the defaults with {sub}, by pattern
	roles    map[string]capJSON // patterns may have {sub}
}

func newPolicy(o Options) (policy, error) {
	p := policy{names: claimNames{cap: o.CapClaim, audience: o.AudienceClaim}, personal: map[string]rights{}, roles: map[string]capJSON{}}
	for _, s := range []struct {
		setting, text string
		add           func(pattern string, names []string) error
	}{
		{"auth-public", o.Public, p.addPublic},
		{"auth-default-cap", o.DefaultCap, p.addDefault},
		{"auth-role-cap", o.RoleCap, p.addRole},
	} {
		if err := eachEntry(s.text, s.add); err != nil {
			return p, &Error{s.setting, err}
		}
	}
	if len(p.roles) > 0 {
		p.names.roles = cmp.Or(o.RoleClaim, "scope")
	}
	return p, checkClaimNames(o)
}

func checkClaimNames(o Options) error {
	switch {
	case o.AudienceClaim != "" && o.Audience == "":
		return &Error{"auth-audience-claim", errors.New("it requires --auth-audience, the value that the claim must have")}
	case o.RoleClaim != "" && o.RoleClaim != "scope" && o.RoleCap == "":
		return &Error{"auth-role-claim", errors.New("it requires --auth-role-cap, the permissions of each role")}
	case slices.Contains([]string{"sub", "iss", "aud", "exp", "nbf", "iat", "jti", "info", "rate"}, o.CapClaim):
		return &Error{"auth-cap-claim", fmt.Errorf("the claim %s has another meaning; name a custom claim, such as permissions", o.CapClaim)}
	}
	return nil
}

// eachEntry calls add for each pattern=permissions of a setting.
func eachEntry(text string, add func(pattern string, names []string) error) error {
	entries := capJSON{}
	if err := entries.addText(text); err != nil {
		return err
	}
	if len(entries) > maxGrants {
		return fmt.Errorf("it has %d patterns; the limit is %d", len(entries), maxGrants)
	}
	for _, pattern := range slices.Sorted(maps.Keys(entries)) {
		if err := add(pattern, entries[pattern]); err != nil {
			return fmt.Errorf("entry %s: %s", protocol.Quote(pattern), errorDetail(err))
		}
	}
	return nil
}

func (p *policy) addPublic(pattern string, names []string) error {
	g, err := parseGrant(pattern, names)
	switch {
	case strings.Contains(pattern, subPlaceholder):
		return errors.New("a client without a token has no {sub}; use --auth-default-cap")
	case err != nil:
		return err
	case protocol.IsSystemTopic(pattern):
		return errors.New("system topics cannot be public")
	case g.rights&^readRights != 0:
		return errors.New("only the read permissions sub, hist and pres can be public")
	}
	p.public, p.tokens = append(p.public, g), append(p.tokens, g)
	return nil
}

func (p *policy) addDefault(pattern string, names []string) error {
	g, err := parseTemplate(pattern, names)
	switch {
	case err != nil:
	case strings.Contains(pattern, subPlaceholder):
		p.personal[pattern] = g.rights
	default:
		p.tokens = append(p.tokens, g)
	}
	return err
}

func (p *policy) addRole(entry string, names []string) error {
	at := strings.LastIndexByte(entry, '/') // a role may contain a slash, a topic may not
	if at <= 0 {
		return errors.New("it must have the form role/pattern=permissions, such as editor/docs.**=sub,pub")
	}
	role, err := url.PathUnescape(entry[:at])
	if err != nil {
		return fmt.Errorf("%w; write a percent sign in a role as %%25", err)
	}
	pattern := entry[at+1:]
	if _, err := parseTemplate(pattern, names); err != nil {
		return err
	}
	if p.roles[role] == nil {
		p.roles[role] = capJSON{}
	}
	p.roles[role][pattern] = append(p.roles[role][pattern], names...)
	return nil
}

// parseTemplate checks an entry whose pattern may contain {sub}.
func parseTemplate(pattern string, names []string) (grant, error) {
	sample := strings.ReplaceAll(pattern, subPlaceholder, "sub")
	first, _, _ := strings.Cut(pattern, ".")
	switch {
	case strings.ContainsAny(sample, "{}"):
		return grant{}, errors.New("the only placeholder is {sub}")
	case protocol.IsSystemTopic(first) && strings.Contains(first, subPlaceholder): // a user could be named "cluster"
		return grant{}, errors.New("{sub} cannot name a system topic; remove the $")
	}
	return parseGrant(sample, names)
}

// expand puts a subject into a pattern. ok is false if the subject is empty or too long for it.
func expand(pattern, subject string) (_ protocol.Selector, ok bool) {
	s, err := protocol.ParseSelector(strings.ReplaceAll(pattern, subPlaceholder, protocol.EscapeSegment(subject)))
	return s, err == nil && (subject != "" || !strings.Contains(pattern, subPlaceholder))
}

// rolesOf returns the configured roles that a claim names. A string is one role, since some
// providers send a user's only role so. Only scope (RFC 8693 §4.2) and scp have names between spaces.
func (p *policy) rolesOf(claim rolesClaim) []string {
	names := slices.Clone(claim.names)
	if p.names.roles != "scope" && p.names.roles != "scp" || p.roles[claim.text] != nil {
		names = append(names, claim.text)
	} else {
		names = append(names, strings.Fields(claim.text)...)
	}
	return slices.DeleteFunc(names, func(name string) bool { return p.roles[name] == nil })
}

// applyRoles adds the permissions of a token's roles to its cap.
func (p *policy) applyRoles(c *claims) {
	for _, role := range p.rolesOf(c.roles) {
		for pattern, names := range p.roles[role] {
			if c.Cap == nil {
				c.Cap = capJSON{}
			}
			if s, ok := expand(pattern, c.Subject); ok {
				c.Cap[s.String()] = append(c.Cap[s.String()], names...)
			}
		}
	}
}

// grantsOf returns the grants that are specific to one token.
func (p *policy) grantsOf(c *claims) ([]grant, error) {
	p.applyRoles(c)
	grants, err := parseGrants(c.Cap)
	if err != nil {
		return nil, err
	}
	for pattern, r := range p.personal {
		if s, ok := expand(pattern, c.Subject); ok {
			grants = append(grants, grant{s, r})
		}
	}
	return grants, nil
}

// allGrants returns the principal's own grants, and those that it shares with other clients.
func (p *Principal) allGrants() [2][]grant {
	switch {
	case p.auth == nil:
		return [2][]grant{p.grants}
	case p.isToken:
		return [2][]grant{p.grants, p.auth.policy.tokens}
	}
	return [2][]grant{p.grants, p.auth.policy.public}
}

// Guest returns the principal of clients without a credential, or nil if no topic is public.
func (a *Auth) Guest() *Principal { return a.guest }

// IsGuest reports whether the client has sent no credential and can only read public topics. p may be nil.
func (p *Principal) IsGuest() bool { return p != nil && p.auth != nil && p == p.auth.guest }

// Denied returns the error for a permission that the principal lacks: 401 for a guest, otherwise 403.
func (p *Principal) Denied(want rights, topic string) *protocol.Error {
	if p.IsGuest() {
		return protocol.Unauthorized.Errorf("the permission %s for %s is not public; send a token or an API key", want.name(), protocol.Quote(topic))
	}
	return MissingRight(want, topic)
}
