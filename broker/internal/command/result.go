package command

import (
	"encoding/binary"
	"errors"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// Kinds of results, and the fields that follow each.
const (
	resultStored    = 0 // offset, epoch, position, time
	resultDuplicate = 1 // the same
	resultRefused   = 2 // code, detail, expected number plus one; 0: none is expected
)

// AppendResults encodes the results of a batch for the node that sent it.
func AppendResults(dst []byte, results []Result) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(results)))
	for _, s := range results {
		switch {
		case s.Err != nil:
			dst = appendRefusal(append(dst, resultRefused), s.Err)
			continue
		case s.Duplicate:
			dst = append(dst, resultDuplicate)
		default:
			dst = append(dst, resultStored)
		}
		dst = wire.AppendUvarints(dst, s.Offset, s.Epoch, s.Position, uint64(s.Time))
	}
	return dst
}

func appendRefusal(dst []byte, err error) []byte {
	detail, expected := err.Error(), uint64(0)
	if e, ok := errors.AsType[*protocol.Error](err); ok {
		detail = e.Detail
		if e.Expected != nil {
			expected = *e.Expected + 1
		}
	}
	dst = wire.AppendBytes(dst, string(protocol.CodeOf(err)))
	return binary.AppendUvarint(wire.AppendBytes(dst, detail), expected)
}

func DecodeResults(b []byte, n int) ([]Result, error) {
	r := wire.NewBinaryReader(b)
	if got := r.Count(MaxEvents, 3); got != n {
		return nil, wire.ErrBinary
	}
	results := make([]Result, n)
	for i := range results {
		s := &results[i]
		switch r.Byte() {
		case resultDuplicate:
			s.Duplicate = true
		case resultRefused:
			code := protocol.Code(r.Text(maxCodeBytes))
			refused := code.Errorf("%s", r.Text(maxDetailBytes))
			if n := r.Uvarint(); n > 0 {
				_ = refused.Expecting(n - 1)
			}
			s.Err = refused
			continue
		}
		s.Offset, s.Epoch, s.Position, s.Time = r.Uvarint(), r.Uvarint(), r.Uvarint(), int64(r.Uvarint())
	}
	return results, r.Err()
}
