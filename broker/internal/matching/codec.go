package matching

import (
	"encoding/binary"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// AppendTexts writes a list of topics and patterns, as nodes exchange them.
func AppendTexts(dst []byte, list []string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(list)))
	for _, text := range list {
		dst = wire.AppendBytes(dst, text)
	}
	return dst
}

// ReadTexts reads what AppendTexts wrote, at most limit topics and patterns.
func ReadTexts(r *wire.BinaryReader, limit int) []string {
	list := make([]string, r.Count(limit, 1))
	for i := range list {
		list[i] = r.Text(protocol.MaxTopicBytes)
	}
	return list
}
