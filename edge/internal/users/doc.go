// Package users remembers what each client of a node has done lately: a [Row] per subject, API key or address.
//
// # Invariants
//
//   - A [Table] keeps every connected user, the latest [maxIdle] other named ones, and as many addresses. An address
//     therefore displaces no name. Users are ordered by the second in which they were last seen.
//   - A row holds no credential, and at most [maxNameBytes] of a name.
//   - Methods do nothing on a nil table or row.
//
// # Concurrency
//
// A table is safe for concurrent use. Each row has its own lock, which is taken after the table's. The table's is
// exclusive only for a new user, for a connection that opens or closes, and once a second for an active user.
//
// A [Tally] and its [Link] values belong to one event loop. The tally updates rows once per turn, so that loops do not
// contend for the row of a user with many connections.
package users
