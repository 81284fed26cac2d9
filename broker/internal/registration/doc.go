// Package registration derives what follows from the catalog entry of a webhook or consumer: its state, the ids of its
// readers, its dead-letter topic and the queries for its lag. Packages webhook and delivery share it.
//
// It has no state and does no I/O. The ids and topic names are stored, so they never change.
package registration
