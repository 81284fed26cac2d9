// Package catalogtest gives tests the view of a catalog without a Raft group, so that their brokers run as those of the
// binary do: with Options.Catalog, they log their policies and hold unfinished events. Only tests may import it.
package catalogtest
