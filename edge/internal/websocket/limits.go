package websocket

const (
	maxControlBytes = 125     // RFC 6455 §5.5
	MaxFragments    = 1 << 10 // frames of one message
	minDeflate      = 256     // smaller messages are not compressed
)

const (
	MaxPooledBuffer = 1 << 20 // bigger write buffers are not kept
)
