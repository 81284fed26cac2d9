package access

import (
	"net/url"
	"slices"
	"strings"

	"github.com/pushd/pushd/protocol/input"
)

// listedOrigin is an allowed origin in the form that browsers send.
type listedOrigin struct {
	prefix string // the whole origin, or the part before the * of a wildcard
	suffix string // the part after the *, such as ".example.com"; "" without a wildcard
}

func (l listedOrigin) matches(origin string) bool {
	if l.suffix == "" {
		return origin == l.prefix
	}
	rest, hasPrefix := strings.CutPrefix(origin, l.prefix)
	subdomain, hasSuffix := strings.CutSuffix(rest, l.suffix)
	return hasPrefix && hasSuffix && subdomain != "" && strings.Trim(subdomain, "abcdefghijklmnopqrstuvwxyz0123456789-_.") == ""
}

// lists reports whether an entry other than "*" allows the origin.
func (o *Origins) lists(origin string) bool {
	o.once.Do(func() {
		for _, entry := range o.Listed {
			if entry == "*" {
				continue
			}
			// Clients other than browsers may send the entry exactly as it is written.
			o.parsed = append(o.parsed, listedOrigin{prefix: entry})
			if canonical, err := input.Origin(entry); err == nil {
				prefix, suffix, _ := strings.Cut(canonical, "*")
				o.parsed = append(o.parsed, listedOrigin{prefix, suffix})
			}
		}
	})
	return slices.ContainsFunc(o.parsed, func(l listedOrigin) bool { return l.matches(origin) })
}

// listsHost reports whether the value of a Host header is the host of a listed origin.
func (o *Origins) listsHost(host string) bool {
	host = strings.ToLower(host)
	return o.lists("http://"+host) || o.lists("https://"+host) || slices.ContainsFunc(o.Listed, func(entry string) bool {
		u, err := url.Parse(entry)
		return err == nil && strings.EqualFold(u.Host, host)
	})
}
