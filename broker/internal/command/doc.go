// Package command encodes the entries of a partition's log, and the results that the partition returns for them.
//
// Every replica applies every [Command] in the same order and must reach the same state. So a command contains
// everything that its effect depends on, even the time. A replica stops at a command that it does not know: if it went
// on, it would differ from the others.
package command
