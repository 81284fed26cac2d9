package delivery

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/pushd/pushd/protocol"
)

// packedName is the header of a dead letter that has some of the event's own as a JSON object. A text that is too long
// for one header continues in those with the suffixes -2, -3 and so on.
const packedName = deadPrefix + "headers"

// withOwnHeaders returns the sorted headers of a dead letter. It packs those of the event that would exceed the limit on
// their number, or could be taken for the letter's. One place stays free for pushd-dead-redelivery.
func withOwnHeaders(letter, own []protocol.Header) []protocol.Header {
	plain, packed := []protocol.Header(nil), map[string]string{}
	for _, h := range own {
		if isDeadHeader(h) {
			packed[h.Name] = h.Value
		} else {
			plain = append(plain, h)
		}
	}
	for {
		list := slices.Concat(letter, plain, pack(packed))
		if len(list) < protocol.MaxHeaders || len(plain) == 0 {
			return sortedByName(list)
		}
		last := plain[len(plain)-1]
		plain, packed[last.Name] = plain[:len(plain)-1], last.Value
	}
}

func pack(headers map[string]string) (parts []protocol.Header) {
	if len(headers) == 0 {
		return nil
	}
	text, _ := json.Marshal(headers) // strings always encode
	for name := packedName; len(text) > 0; name = packedName + "-" + strconv.Itoa(len(parts)+1) {
		end := min(len(text), protocol.MaxHeaderBytes)
		for end < len(text) && !utf8.RuneStart(text[end]) {
			end--
		}
		parts, text = append(parts, protocol.Header{Name: name, Value: string(text[:end])}), text[end:]
	}
	return parts
}

// ownHeaders returns the headers that a dead letter's event had.
func ownHeaders(letter []protocol.Header) (own []protocol.Header) {
	var text []byte
	for _, h := range letter {
		switch {
		case strings.HasPrefix(h.Name, packedName):
			text = append(text, h.Value...)
		case !isDeadHeader(h):
			own = append(own, h)
		}
	}
	if text == nil {
		return own
	}
	var packed map[string]string
	_ = json.Unmarshal(text, &packed) // only pack writes it
	for name, value := range packed {
		own = append(own, protocol.Header{Name: name, Value: value})
	}
	return sortedByName(own)
}

func isDeadHeader(h protocol.Header) bool { return strings.HasPrefix(h.Name, deadPrefix) }

func sortedByName(list []protocol.Header) []protocol.Header {
	slices.SortStableFunc(list, func(a, b protocol.Header) int { return strings.Compare(a.Name, b.Name) })
	return list
}
