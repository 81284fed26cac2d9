// Package keyfile creates and edits the files that hold a node's cluster keys, API keys and certificates.
package keyfile
