// Package aged gives a cluster a long history, and checks that it still holds all of it. It also builds earlier
// releases, and records and unpacks the data of their aged clusters.
package aged
