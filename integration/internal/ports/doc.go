// Package ports reserves loopback ports for tests and benchmarks that start processes. File locks keep those that run at the
// same time apart, so that none takes the port of another's node while that is down. Call [Open] first.
//
// It imports only the standard library, because the module integration/peers uses it too.
package ports
