package h2

import "strings"

// names caches another spelling of header names, which saves an allocation per field.
type names struct {
	spell func(string) string
	known map[string]string
}

func (n *names) of(name string) string {
	if spelled, ok := n.known[name]; ok {
		return spelled
	}
	if len(name) > maxNameBytes {
		return n.spell(name)
	}
	if n.known == nil || len(n.known) >= maxNames {
		n.known = map[string]string{}
	}
	name = strings.Clone(name) // it may be a part of a whole head
	n.known[name] = n.spell(name)
	return n.known[name]
}

// isConnectionSpecific reports whether HTTP/2 forbids a field (RFC 9113 §8.2.2).
func isConnectionSpecific(name string) bool {
	switch name {
	case "connection", "proxy-connection", "keep-alive", "transfer-encoding", "upgrade":
		return true
	}
	return false
}
