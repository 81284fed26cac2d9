// Package pulls is the side of a consumer that serves workers. It finds the leaders of the consumer's partitions, routes
// pulls and receipts to them, and parks the pulls that find nothing until a leader wakes them. It knows no reader.
//
//   - A pull waits first and leases afterwards, so no event is leased to a worker that has left.
//   - A waiting pull costs no call and no polling.
//   - Leases whose response does not reach the worker are undone, or else expire.
//   - A [Receipt] is signed, and is routed by its topic, so it survives failovers and splits.
//
// A [Router] is safe for concurrent use. It calls nothing while it holds its mutex, so its callers may hold theirs.
package pulls
