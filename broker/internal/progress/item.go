package progress

import "github.com/pushd/pushd/broker/internal/segment"

// Item is an unfinished event. If it is a stream, it also stands for all later events of its topic.
type Item struct {
	Position uint64
	Topic    string // "" if another leader has replicated the event, and it is no stream
	Stream   bool
	Attempts int   // that failed and count
	Tries    int   // all attempts
	First    int64 // a webhook's first failure, or the token of a consumer's latest lease; 0: none
	Next     int64 // when to try again, or the end of the lease

	// The rest is not replicated.
	Seen    uint64 // offset of the topic's event before this one; 0: unknown
	Suspect bool   // a failure of it has not counted against the endpoint
	Early   bool   // its next attempt is ahead of its backoff, and does not count

	Leased  bool            // a worker has it
	Sending bool            // it is being sent, read or dead-lettered
	Removed bool            // retention removed the event during the request or lease
	Dead    *segment.Record // the event, or the last of its stream, that was dead-lettered meanwhile

	History
	WantedBy any // the settings under which a consumer's event is known to pass the filter

	backlog   int    // estimate of the later events that a stream stands for
	requeued  bool   // it has failed or was released
	failed    bool   // implies requeued
	countedIn string // the topic under which the reader's share counts both
}

// History is what a leader remembers of the attempts of a consumer's event.
type History struct {
	Backoff   bool   // the event waits for the backoff, and not for an explicit delay
	Worker    string // label of the latest lease
	Since     int64  // when that began, or this leader took it over
	Overdue   int64  // when it looks hung
	LastError string // of the latest failed attempt
	expiries  int    // leases that have expired
}

// tokenReturned marks the token of a lease that its worker has given back, so that it cannot be extended.
const tokenReturned = 1

// HasToken reports whether a token is that of the event's latest lease.
func (it *Item) HasToken(token int64) bool { return it.First&^tokenReturned == token }

// Returned reports whether the latest lease was given back. Otherwise its worker can continue it, even after its expiry.
func (it *Item) Returned() bool { return it.First&tokenReturned != 0 }
