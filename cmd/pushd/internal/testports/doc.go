// Package testports finds free loopback ports for the tests of cmd/pushd, which cannot import the allocator of integration.
// Only tests may import it.
//
// The tests of several packages run at once, so each package has a [Range] of its own. All ranges lie above that of
// integration, and below the kernel's ephemeral ports, so that no connection takes the port of a node that is down.
package testports
