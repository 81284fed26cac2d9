// Package integration proves pushd from outside: real processes, real sockets,
// real files. Its directories hold the suites, which README.md describes.
package integration
