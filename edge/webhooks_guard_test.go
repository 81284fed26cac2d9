package edge

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/protocol"
)

// racedHook is a registry whose one webhook runs race just before its first change.
type racedHook struct {
	api.Webhooks
	spec    protocol.WebhookSpec
	race    func()
	mayAct  func(*protocol.WebhookSpec) error
	changed bool
}

func (h *racedHook) Guard(ctx context.Context, _ string, mayAct func(*protocol.WebhookSpec) error) context.Context {
	h.mayAct = mayAct
	return ctx
}

func (h *racedHook) Lookup(context.Context, string, string) (protocol.WebhookSpec, bool, error) {
	return h.spec, true, nil
}

func (h *racedHook) Get(context.Context, string) (protocol.Webhook, error) {
	return protocol.Webhook{Topics: h.spec.Topics}, nil
}

func (h *racedHook) Resume(context.Context, string) (protocol.Webhook, error) {
	h.race()
	h.race = func() {}
	err := h.mayAct(&h.spec)
	h.changed = err == nil
	return protocol.Webhook{}, err
}

func (*racedHook) Select(context.Context, protocol.WebhookQuery) (l protocol.WebhookList, _ error) {
	return l, nil
}

func (*racedHook) DeadLetters(context.Context, string, string, int, func(string) bool) (b broker.Batch, _ error) {
	return b, nil
}

func TestAWebhookRequestIsAuthorizedForTheStateThatItChanges(t *testing.T) {
	h := new(racedHook)
	s := newGuarded(t, "", func(o *Options) { o.Webhooks = h })
	admin := token(t, ann(map[string][]string{"$webhooks": {"admin"}, "a.*": {"sub"}}))
	for _, c := range []struct {
		name, topic string
		race        func()
		want        int
	}{
		{"without sub", "b", func() {}, 403},
		{"moved to a permitted topic", "a.1", func() { h.spec.Topics = []string{"a.2"} }, 200},
		{"moved to another topic", "a.1", func() { h.spec.Topics = []string{"b"} }, 403},
		{"revoked", "a.1", func() {
			revoke(t, catalog.NewStateMachine(), s.options.Auth, catalog.Revocation{ID: "ann", Before: in(1)})
		}, 401},
	} {
		*h = racedHook{spec: protocol.WebhookSpec{Topics: []string{c.topic}}, race: c.race}
		if got := s.call(http.MethodPost, "/v1/webhooks/w/resume", admin, strings.NewReader("")); got.Code != c.want || h.changed != (c.want == 200) {
			t.Errorf("%s: got %d %s (changed: %v), want %d", c.name, got.Code, got.Body, h.changed, c.want)
		}
	}
}
