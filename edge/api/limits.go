package api

import "time"

const (
	maxRestoreBody   = 16 << 20         // POST /v1/cluster/restore and /v1/cluster/scheduled
	maxBatchBody     = 16 << 20         // POST /v1/events
	maxPolicyBody    = 16 << 10         // PUT and PATCH /v1/policies/…
	maxPreviewBody   = 4 << 20          // POST /v1/policy-previews
	maxPreviewEdits  = 10_000           // as many as a cluster has policies
	maxChangeBody    = 16 << 10         // POST /v1/cluster/…
	maxWebhookBody   = 64 << 10         // POST and PATCH /v1/webhooks
	maxSettleBody    = 128 << 10        // POST /v1/consumers/…
	readChunk        = 32 << 10         // a body's buffer begins with at most so many bytes, and grows with what has arrived
	MaxDiscard       = 16 << 20         // bytes of a refused body that are read and dropped, so that the client reads the answer
	BodyTimeout      = 60 * time.Second // for a request body to arrive
	DiscardTimeout   = 10 * time.Second // the same for a refused one
	MaxWait          = 55 * time.Second // of a long poll or pull; many proxies time out after 60 s
	gzipRoom         = 1 << 10          // for the header of a gzip body
	maxInflatedBytes = 128 << 20        // decompressed bodies of all publishes in progress
	envelopeRoom     = 64 << 10         // bytes of an event in JSON without its data
)
