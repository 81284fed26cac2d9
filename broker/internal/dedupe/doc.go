// Package dedupe recognises events that publishers send again: by the ids that they choose ([IDs]), or by the numbers
// that they give their events ([Producers]).
//
// Both are a part of a partition's replicated state. What they forget depends on log entries alone, so that all
// replicas agree. The caller locks.
package dedupe
