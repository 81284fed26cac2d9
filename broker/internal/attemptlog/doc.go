// Package attemptlog keeps a node's latest attempts and the totals of each webhook, and a copy of them in one file.
// DESIGN.md has the format and the reasons.
//
// # Invariants
//
//   - Queries are served from memory. Only [Log.Close] waits for the file, and not for long.
//   - On a working disk, an attempt is synced within two seconds.
//   - A start that does not find a whole, closed file records a loss, which [Log.Find] reports.
//   - Every dropped attempt is reported too: no missing attempt began after [Page.Lost].
//   - Memory and disk are bounded at any rate. The webhooks with the most attempts lose their oldest first.
//   - The file takes no space that events need, and one of an unknown version is neither read nor changed.
//
// # Parts
//
//	log table history   the API; the limits of all webhooks together; one webhook's attempts
//	search page         one node's result for a query; the merged list, and what it may lack
//	attempt record      the encoding of an attempt, and of the file
//	load batch          reading the file, and its drop times
//	writer rewrite      appending to the file, and replacing it
//
// # Concurrency
//
// A [Log] is safe for concurrent use. One goroutine does all I/O, and never holds the mutex meanwhile. Encoded attempts
// never change, so they are read without it.
package attemptlog
