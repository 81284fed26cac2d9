//go:build !linux && !darwin

package netpoll

// limitUnsent does nothing, since this system has no TCP_NOTSENT_LOWAT.
func limitUnsent(int) {}
