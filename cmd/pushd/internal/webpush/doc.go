// Package webpush sends events to browsers that have no page open (RFC 8030, 8291 and 8292).
//
// It stores nothing of its own. A [Service] is a worker of two consumers, and keeps its state in system topics:
//
//   - The last event of $webpush.devices.TOPIC lists the devices of TOPIC. A change replaces it on condition of its offset.
//   - The consumer webpush selects the events. One is acknowledged once each of its devices has had a response that
//     needs no retry, or has an event in $webpush.retry.SERVICE.SHARD.
//   - The consumer webpush-retry delivers those events, each to one device.
//   - Those events are copies. The broker erases them when their original is erased or deleted.
//
// Only the statuses 404 and 410 remove a device. An endpoint is a credential: it appears in no error, log line, metric
// or event other than the list of devices. DESIGN.md gives the reasons.
//
// A [Service] is safe for concurrent use.
package webpush
