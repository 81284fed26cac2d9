// Package usage adds up topics by prefix. It knows neither replicas nor peers.
//
// A page's limit bounds its rows, not its work: one row can have millions of topics. So a partition is scanned in short
// steps, each of which a [Scan] collects, and [Page] merges the steps of all partitions, one at a time. A step names the
// topic at which the next one continues, so any replica can take it.
//
// A deletion would lower a row's sum of last offsets, and hide the publishes between two readings. With a [Mark], both
// readings also count the epochs that were deleted after it, as far as the topic table remembers them.
package usage
