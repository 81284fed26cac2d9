package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"testing"
	"testing/iotest"
)

func TestAStreamIsReadAsItsBytesWherePartsMeet(t *testing.T) {
	for before := streamBytes - 40; before <= streamBytes; before++ {
		b := append(AppendBytes(nil, make([]byte, before)), 7)
		b = binary.LittleEndian.AppendUint64(AppendBytes(AppendUvarints(b, 1<<60), "text"), 9)
		b = AppendBytes(AppendUvarints(b, 2*streamBytes), make([]byte, 2*streamBytes))
		r := NewStreamReader(bytes.NewReader(b), int64(len(b)))
		ok := len(r.Bytes(before)) == before && len(r.Rest()) > 0 && r.Byte() == 7 && r.Uvarint() == 1<<60 && r.Text(4) == "text" && r.Fixed64() == 9 &&
			r.Count(1<<30, 1) == 2*streamBytes && len(r.Bytes(1<<30)) == 2*streamBytes
		if !ok || r.Err() != nil || len(r.Rest()) > 0 {
			t.Fatalf("after %d bytes: a field is wrong, with the error %v", before, r.Err())
		}
		if r.Byte(); !errors.Is(r.Err(), ErrBinary) {
			t.Fatalf("beyond the end: got %v", r.Err())
		}
	}
}

func TestAStreamThatFailsKeepsItsError(t *testing.T) {
	r := NewStreamReader(iotest.ErrReader(io.ErrClosedPipe), 10)
	if r.Uvarint() != 0 || r.Byte() != 0 || !errors.Is(r.Err(), io.ErrClosedPipe) {
		t.Errorf("got %v, want the source's error", r.Err())
	}
}
