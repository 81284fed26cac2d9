// Package simulation has the tests that run whole nodes in fake time, on a network and disks in memory. A few run the same
// scenarios on real processes. DESIGN.md says what the histories do and check.
package simulation
