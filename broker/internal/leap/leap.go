// Package leap defines how many positions a partition skips when it is forced to continue without its quorum.
package leap

// Min is less than any leap since 1982, and more positions than 100,000 events/s use in a decade.
const Min = 1 << 45

const nanosecondsPerPosition = 10_000

// At returns the leap of a recovery at a time, in nanoseconds since 1970.
func At(now int64) uint64 { return uint64(now) / nanosecondsPerPosition }
