// Package cluster runs three nodes of pushd or of JetStream behind the same operations. A [System] takes publishes, a
// [WorkQueue] adds consumers, and a [Hosted] cluster has each node in a network namespace, where it can lose its
// leader.
package cluster
