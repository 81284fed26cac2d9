// Package copies says which events are copies of others, and finds them by their originals. A copy is a dead letter or a
// Web Push retry. The broker erases copies with their originals; its DESIGN.md has the reasons.
//
// The package does no I/O, and its types are not safe for concurrent changes.
package copies
