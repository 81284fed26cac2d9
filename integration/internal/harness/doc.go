// Package harness runs real pushd processes for the suites of integration, and provides their requests, webhook
// receivers and load. Each suite's TestMain calls [Main].
//
// Nodes listen on random loopback ports from 10,100 to 19,999, keep their data below the test's own directory and are
// killed with the test. Suites run as concurrent processes, so they share the build of pushd and reserve ports through
// locked files in the user's cache directory.
//
// Relative paths, here and in the neighboring packages, start from a suite's directory.
package harness
