// Package usage adds up topics by prefix. It knows neither replicas nor peers.
//
// A page's limit bounds its rows, not its work: one row can have millions of topics. So a partition is scanned in short
// steps, each of which a [Scan] collects, and [Page] merges the steps of all partitions, one at a time. A step names the
// topic at which the next one continues, so any replica can take it.
package usage
