// Package datawatch notices that the data of a running node was deleted or replaced.
//
// Writes to open files succeed after their deletion, so the node would keep acknowledging events that its next start
// cannot find. The watch looks for the files as that start would, by the configured path and through symbolic links:
//
//   - The identity file must exist. The node replaces it itself, so any file of that name will do.
//   - The directory, and each of its subdirectories that has held a file, must be the same one as before.
//   - The newest segment of the write-ahead log must be the same file as before, or have a successor.
//
// Only "does not exist" and "is another file" count, and only in several looks in a row. So neither an error of the
// disk nor the moment between a rename and a new link is taken for a loss. The watch writes nothing.
package datawatch
