// Package topics holds a partition's topics: the [Table] of those that exist or were deleted lately, and the
// [Tombstones] of those that were forgotten.
//
// There may be a million topics in a table, so an idle topic is packed into its name and about 40 bytes.
// The partition does the locking, and passes in the time.
package topics
