package egress

import "time"

// UserAgent identifies outbound requests.
const UserAgent = "pushd-webhook/1"

const (
	connectTimeout = 5 * time.Second
	optionalLookup = time.Second // for a name that the proxy resolves anyway
	idleTimeout    = 90 * time.Second
	maxIdle        = 1024     // connections
	idlePerHost    = 64       // as many as Web Push has requests in flight to a host; webhooks have fewer
	maxAnswerHead  = 64 << 10 // bytes of a response's headers
	maxProxyAddrs  = 8        // of one endpoint that a proxy is asked to connect to
	maxNameBytes   = 253      // of a DNS name
)
