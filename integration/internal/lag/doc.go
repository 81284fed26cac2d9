// Package lag delays the connections and the syncs of real processes.
//
// It imports nothing of pushd, because the module integration/peers uses it too.
package lag
