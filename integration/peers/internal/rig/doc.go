// Package rig has what all benchmarks of the comparison share: the settings from the environment, the builds of pushd
// that are measured, the servers' names in the tables, statistics, and steps that fail a benchmark on an error.
package rig
