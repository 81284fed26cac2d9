package segment

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"strings"
	"testing"
)

func TestAHeaderWithAnyBitWrongIsDamaged(t *testing.T) {
	b := appendHead(nil, 0, 42)
	for bit := range 8 * len(b) {
		b[bit/8] ^= 1 << (bit % 8)
		if _, err := new(Segment).readHead(b); !errors.Is(err, ErrDamaged) {
			t.Errorf("bit %d was wrong: got %v, want ErrDamaged", bit, err)
		}
		b[bit/8] ^= 1 << (bit % 8)
	}
}

func TestAnIntactHeaderOfANewerFormatIsNotDamaged(t *testing.T) {
	b := appendHead(nil, 0, 42)
	b[len(magic)] = version + 1
	binary.LittleEndian.PutUint32(b[headBytes-4:], crc32.Checksum(b[:headBytes-4], castagnoli))
	_, err := new(Segment).readHead(b)
	if err == nil || errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "the version that wrote it") {
		t.Errorf("got %v, want a refusal that names the remedy", err)
	}
}
