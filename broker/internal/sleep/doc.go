// Package sleep waits for a duration or the end of a context. It is below every other package of the broker.
package sleep
