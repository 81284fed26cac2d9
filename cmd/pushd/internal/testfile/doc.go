// Package testfile creates the input files of the tests of cli and config.
package testfile
