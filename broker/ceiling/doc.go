// Package ceiling decides what a node does as the state of its replicas fills its memory.
//
// Each node keeps an [Account], which is an estimate and not a measurement of the heap, so replicas with the same state
// have the same account. [Account.Decide] turns it into [Measures] by one table of rules. The package does no I/O;
// DESIGN.md says who applies each measure.
package ceiling
