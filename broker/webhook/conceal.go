package webhook

import (
	"fmt"
	"net/http"
	"regexp"
	"time"

	"github.com/pushd/pushd/broker/internal/egress"
)

// What an owner learns of failures in the operator's network.
const (
	reasonBlocked = "address not allowed; the endpoint must have a public address"
	reasonProxy   = "the outbound proxy failed, or could not reach the endpoint"
)

// socketAddress matches the addresses in the errors of package net: the node's, its resolver's and the endpoint's.
var socketAddress = regexp.MustCompile(`( on)? (\[[^ \]]*\]?|\d+\.\d+\.\d+\.\d+)(:\d+|…)(->\S*[^\s:])?`)

// conceal removes the operator's network from the result of a failed request, and logs what it has removed.
func (d *Dispatcher) conceal(to *target, full result) result {
	r := full
	switch proxy, _ := d.transport.(*egress.Proxy); {
	case r.blocked:
		r.reason = reasonBlocked
	case r.byProxy:
		r.reason = reasonProxy
	case r.status == 0:
		r.reason = socketAddress.ReplaceAllLiteralString(r.reason, "")
	case proxy != nil && proxy.Forwards(to.url): // the proxy's own pages look like the endpoint's
		r.reason, r.body = fmt.Sprintf("%d %s, from the endpoint or the outbound proxy", r.status, http.StatusText(r.status)), nil
	}
	if r.reason == full.reason {
		return r
	}
	r.unconcealed = &full
	d.mu.Lock()
	e := d.endpoints[to.hook.ID]
	due := e != nil && time.Since(e.concealed) >= time.Minute
	if due {
		e.concealed = time.Now()
	}
	d.mu.Unlock()
	if due {
		d.log.Info("a webhook request failed; its owner does not see these details", "webhook", to.hook.ID, "err", full.reason, "response", shorten(string(full.body), loggedAnswer))
	}
	return r
}
