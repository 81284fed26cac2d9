package logqueue

import "time"

const (
	maxQueuedBytes = 1 << 20         // of lines that wait, besides as many that are being written
	closePatience  = time.Second     // Close gives up on a reader that takes no line for so long,
	closeLimit     = 5 * time.Second // and on any reader after this time
)
