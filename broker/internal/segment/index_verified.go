package segment

import (
	"encoding/binary"
	"hash/crc32"
	"os"
)

// checkBytes of an index file are read at once to verify it. They are whole lines.
const checkBytes = 256 << 10

// Verified holds the parities of index files that have passed their checksum, by header. The header includes that
// checksum, so another link to such a file opens without being read, and each access still detects damage.
type Verified map[[indexHead]byte][]uint16

// VerifiedOf returns the index files of the sealed segments in a list.
func VerifiedOf(segments []*Segment) Verified {
	v := Verified{}
	for _, s := range segments {
		if s.file != nil {
			v[s.file.head] = s.file.parities
		}
	}
	return v
}

// check verifies the checksum of the mapped file unless verified has it, and takes its parities. It reads the file
// rather than the mapping, because a page fault would block a processor.
func (m *mapping) check(file *os.File, verified Verified) error {
	var end [8]byte
	if _, err := file.ReadAt(end[:], int64(len(m.bytes)-len(end))); err != nil {
		return err
	}
	if m.wantEnd, m.parities = binary.LittleEndian.Uint64(end[:]), verified[m.head]; m.parities != nil {
		return nil
	}
	m.parities = make([]uint16, 0, (len(m.bytes)+lineBytes-1)/lineBytes)
	room, sum := make([]byte, min(len(m.bytes), checkBytes)), crc32.Checksum(m.head[:indexCRC], castagnoli)
	for at := 0; at < len(m.bytes); at += checkBytes {
		b := room[:min(len(m.bytes)-at, checkBytes)]
		if _, err := file.ReadAt(b, int64(at)); err != nil {
			return err
		}
		m.parities = appendParities(m.parities, b)
		sum = crc32.Update(sum, castagnoli, b[max(0, indexHead-at):])
	}
	if sum != u32(m.head[indexCRC:], 0) {
		return errIndex
	}
	return nil
}
