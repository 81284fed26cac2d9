// Package proc starts the processes of a benchmark, and reads their CPU time and memory from the kernel. It also sets
// their conditions: the CPU on which each runs, CPUs that never halt, and the delays between zones.
//
// A server that is a library runs as a child: the test binary, started again with a variable that TestMain reads.
package proc
