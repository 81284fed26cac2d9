// Package logqueue keeps a node from waiting for the reader of its log.
//
// A [Queue] accepts every line immediately, and one goroutine writes the lines in order, each with one write. When the
// queue is full, its oldest lines are dropped, so that the last ones, which say why a node stopped, survive. A line
// that cannot be written is dropped too. The next line that is written follows a warning with their number.
//
// Everything may be called from any goroutine.
package logqueue
