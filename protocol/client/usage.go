package client

import (
	"context"
	"net/http"

	"github.com/pushd/pushd/protocol"
)

// FindUsage is [Admin.Usage] with all options.
func (a *Admin) FindUsage(ctx context.Context, q protocol.UsageQuery) (protocol.UsageList, error) {
	path := withStale(ctx, "/v1/usage?"+pageQuery(q.After, q.Limit, "prefix", q.Prefix, "deleted_since", q.DeletedSince).Encode())
	return askJSON[protocol.UsageList](ctx, a.client, request{method: http.MethodGet, path: path, wait: usageWait})
}
