package pollhead

import (
	"bytes"
	"compress/flate"
	"encoding/base64"
	"io"
	"net/url"
	"strings"
	"sync"

	"github.com/pushd/pushd/protocol"
)

// A packed topic list is packedPrefix, which no topic can start with, and the comma-separated topics in DEFLATE and base64url.
const (
	packedPrefix = ".z"
	maxListBytes = protocol.MaxSelectors * (protocol.MaxTopicBytes + 1)
)

var packers = sync.Pool{New: func() any {
	w, _ := flate.NewWriter(nil, flate.DefaultCompression) // from Go 1.27, BestSpeed does not shorten random names
	return w
}}

// packTopics replaces the topic parameters of a query by one packed list, if that is shorter.
func packTopics(query []byte) []byte {
	values, err := url.ParseQuery(string(query))
	list := strings.Join(values["topic"], ",")
	if err != nil || list == "" || len(list) > maxListBytes || strings.HasPrefix(list, packedPrefix) {
		return query
	}
	var packed bytes.Buffer
	w := packers.Get().(*flate.Writer)
	defer packers.Put(w)
	w.Reset(&packed)
	_, _ = io.WriteString(w, list) // a bytes.Buffer does not fail
	_ = w.Close()
	values.Set("topic", packedPrefix+base64.RawURLEncoding.EncodeToString(packed.Bytes()))
	if short := "&" + values.Encode(); len(short) < len(query) {
		return []byte(short)
	}
	return query
}

// UnpackTopics returns the comma-separated topics of a packed topic parameter from a Link header. Any other text is
// returned unchanged.
func UnpackTopics(param string) string {
	text, ok := strings.CutPrefix(param, packedPrefix)
	if !ok {
		return param
	}
	r := flate.NewReader(base64.NewDecoder(base64.RawURLEncoding, strings.NewReader(text)))
	list, err := io.ReadAll(io.LimitReader(r, maxListBytes+1))
	if err != nil || len(list) > maxListBytes {
		return param
	}
	return string(list)
}
