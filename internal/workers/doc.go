// Package workers reuses goroutines. A new goroutine copies its stack each time the stack doubles, which costs more
// than a short task itself.
package workers
