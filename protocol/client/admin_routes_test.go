package client

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

func TestAdminMethodsCallTheirRoutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, a := t.Context(), inBubble(t, Options{}, func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(http.StatusForbidden)
			_, _ = w.Write(wire.AppendProblem(nil, protocol.Forbidden.Errorf("%s %s", r.Method, r.URL)))
		}).Admin()
		for want, err := range map[string]error{
			"GET /readyz":                             a.CheckReady(ctx),
			"GET /v1/cluster":                         errorOf(a.Cluster(ctx)),
			"POST /v1/cluster/leave":                  errorOf(a.ChangeCluster(ctx, protocol.ClusterChange{Kind: protocol.LeaveCluster})),
			"GET /v1/topics?after=b&limit=1&prefix=a": errorOf(a.Topics(ctx, "a", "b", 1)),
			"GET /v1/topics/a":                        errorOf(a.Topic(ctx, "a")),
			"DELETE /v1/topics/a":                     a.DeleteTopic(ctx, "a"),
			"GET /v1/policies":                        errorOf(a.Policies(ctx)),
			"PUT /v1/policies/a":                      errorOf(a.PutPolicy(ctx, protocol.Policy{Pattern: "a"})),
			"DELETE /v1/policies/a":                   a.DeletePolicy(ctx, "a"),
			"GET /v1/webhooks?after=w&limit=1":        errorOf(a.Webhooks(ctx, "w", 1)),
			"POST /v1/webhooks":                       errorOf(a.AddWebhook(ctx, protocol.WebhookSpec{})),
			"GET /v1/webhooks/w":                      errorOf(a.Webhook(ctx, "w")),
			"PATCH /v1/webhooks/w":                    errorOf(a.UpdateWebhook(ctx, "w", protocol.WebhookPatch{})),
			"DELETE /v1/webhooks/w":                   a.DeleteWebhook(ctx, "w"),
			"POST /v1/webhooks/w/pause":               errorOf(a.PauseWebhook(ctx, "w")),
			"POST /v1/webhooks/w/resume":              errorOf(a.ResumeWebhook(ctx, "w")),
			"POST /v1/webhooks/w/test":                errorOf(a.TestWebhook(ctx, "w")),
			"POST /v1/webhooks/w/replay":              errorOf(a.ReplayWebhook(ctx, "w", "earliest")),
			"POST /v1/webhooks/w/rotate-secret":       errorOf(a.RotateWebhookSecret(ctx, "w", "")),
			"GET /v1/webhooks/w/attempts?limit=1":     errorOf(a.WebhookAttempts(ctx, "w", 1)),
		} {
			if err == nil || !strings.HasSuffix(err.Error(), want) {
				t.Errorf("got %v, want the response to %s", err, want)
			}
		}
	})
}
