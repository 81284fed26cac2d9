// Package dispatch sends events to HTTP endpoints, and leases them to the workers of [Consumers]. Both are readers whose
// progress is replicated. The leader of each partition hands over its events, and the next one continues from there.
//
// # Promises
//
//   - Once [Dispatcher.Create] has returned, every event of the webhook's topics is sent until the endpoint has
//     answered 2xx. Only two other things end an event: it is stored in the webhook's topic of dead letters, or
//     retention has removed it, which is reported as a gap.
//   - Age removes an undelivered event only after its dead letter is stored, whatever the webhook's state.
//   - A replay never cancels another, and leaves the events outside its range as they are.
//   - Once [Dispatcher.Patch] has returned, this also holds for the topics and types that it has added.
//   - An event keeps its webhook-id over attempts, leaders and replays. After a leader's crash, at most 64 events of
//     each partition come again, and those that were under way. After a planned change of leader, none does.
//   - In ordered mode, the next event of a topic is sent when the one before it is done. An event that fails holds up
//     its own topic only.
//   - In parallel mode, topics take turns, and the retries of some topics leave room for the others.
//   - Endpoints that are new, slow or failing leave room for those that respond promptly. A waiting event costs a few
//     dozen bytes. Rejected events delay the same endpoint's other events by seconds.
//   - [Dispatcher.Resume] and a new URL end all waits, also for later leaders, unless the result says otherwise.
//   - Requests go to the open internet only. The address is checked when the connection is made. A proxy is given
//     the checked address. There are no redirects and no decompression.
//   - Attempts and totals survive a restart, and a crash loses two seconds of them. No delivery waits for their file.
//   - Secrets are stored under a key that is in no log and no snapshot.
//   - A consumer's event has one lease at a time. A pull, ack, nack or extend returns after its change is replicated,
//     so leases survive failovers and splits, and an acknowledged event returns only in a replay.
//
// # Parts
//
// This package validates, stores and describes registrations, on any node. broker/internal/delivery does the work of a
// partition's leader, and DESIGN.md lists the packages below that.
//
//	dispatcher outbound metrics        options and wiring; what other senders share; counters
//	service spec idempotency registry  registering, changing and describing webhooks
//	ref caller state_reason            finding a registration on behalf of a client, and what that client is told
//	replay deadletters test_resend     replays, dead letters and single requests
//	consumers*                         the same for consumers, and the calls of their workers
//	seal backup                        the key of secrets; export and import
//
// Everything is safe for concurrent use. The package has no lock of its own.
package dispatch
