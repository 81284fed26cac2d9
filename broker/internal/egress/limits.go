package egress

import "time"

// UserAgent identifies outbound requests.
const UserAgent = "pushd-webhook/1"

const (
	connectTimeout = 5 * time.Second
	lookupTimeout  = 12 * time.Second       // two silent name servers take 5 s each
	minAddressTime = 2 * time.Second        // of connectTimeout, for one of a host's addresses
	fallbackDelay  = 300 * time.Millisecond // before the other address family is tried, too
	optionalLookup = time.Second            // for a name that the proxy resolves anyway
	idleTimeout    = 90 * time.Second
	idlePerHost    = 64       // as many as Web Push has requests in flight to a host; webhooks have fewer
	maxAnswerHead  = 64 << 10 // bytes of a response's headers
	maxProxyAddrs  = 8        // of one endpoint that a proxy is asked to connect to
	maxNameBytes   = 253      // of a DNS name
)

// All requests to an HTTP/2 host share a connection, and a request's timeout cancels only its stream.
const (
	pingAfter    = 10 * time.Second // without a frame from the host
	pingTimeout  = 5 * time.Second  // after which the connection is closed
	writeTimeout = 15 * time.Second // the same if the host accepts no byte
)

// Of a [Pool].
const (
	defaultDescriptors = 2048
	minDescriptors     = spareShare
	spareShare         = 8               // the requests in flight are fewer than the descriptors by this fraction
	dialDescriptors    = 2               // a dial resolves and connects for IPv4 and IPv6 at the same time
	busyAfter          = 2 * time.Second // of waiting; short, because it counts toward the request's timeout
	evictPause         = 20 * time.Millisecond
)
