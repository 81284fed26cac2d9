//go:build !unix

package input

import "os"

// openWithoutWaiting is a plain open, which waits for a writer only on Unix.
func openWithoutWaiting(path string) (*os.File, error) { return os.Open(path) }
