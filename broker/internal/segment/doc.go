// Package segment keeps a partition's events on disk. It knows nothing of topics' histories, readers or other nodes.
//
//   - A [Record] is an event at its position. Its bytes carry a checksum: damaged bytes are never returned.
//   - A [Segment] is one file of records. It grows until it is full. From then on it never changes, except that a
//     damaged record is overwritten with its right bytes, and that compaction replaces the whole file.
//   - An [Index] says where a segment's records are, and of which topic. A full segment is sealed: its index is a file
//     that is mapped into memory, so that a start need not read the events. Every access to it goes through package
//     paging, so that the holder of a lock need not wait for the disk.
//
// DESIGN.md of package broker has the formats.
//
// # Concurrency
//
// A Segment has no lock. One goroutine appends and flushes. The caller's lock guards the exported fields and the index:
// for writing around Append and whenever the index is replaced, for reading around everything else. [Span.Read] needs
// no lock.
package segment
