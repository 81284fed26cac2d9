//go:build !unix

package netpoll

// OpenFilesLimit returns 0: unknown.
func OpenFilesLimit() int { return 0 }

// OutOfDescriptors reports false, since only Unix limits descriptors.
func OutOfDescriptors(error) bool { return false }
