package wire

import "strings"

func mediaType(contentType string) string {
	media, _, _ := strings.Cut(contentType, ";")
	return strings.ToLower(strings.TrimSpace(media))
}

func isJSON(media string) bool {
	return media == "application/json" || strings.HasSuffix(media, "+json") || media == "text/json"
}

// isBinary reports whether a media type is binary, even if a payload happens to be valid UTF-8. A format has many
// spellings, such as x-msgpack and vnd.msgpack, so the last word that names a format decides: avro+xml is text, and
// xml+gzip is not.
func isBinary(media string) bool {
	switch top, _, _ := strings.Cut(media, "/"); top {
	case "", "text":
		return false
	case "image", "audio", "video", "font":
		return true
	}
	for end := len(media); end > 0; {
		separator := strings.LastIndexAny(media[:end], "/.+-_")
		switch media[separator+1 : end] {
		case "json", "jsonl", "ndjson", "xml", "yaml", "csv", "text":
			return false
		case "octet", "protobuf", "protobuffer", "msgpack", "messagepack", "cbor", "cose", "bson", "avro", "thrift", "flatbuffer",
			"flatbuffers", "capnp", "capnproto", "parquet", "arrow", "grpc", "gzip", "zstd", "zlib", "bzip2", "brotli", "snappy", "lz4":
			return true
		case "binary", "proto", "smile", "der", "compressed", "zip", "xz", "tar", "pdf", "wasm":
			if end == len(media) { // elsewhere they can be ordinary words, as in vnd.acme.zip-codes
				return true
			}
		}
		end = separator
	}
	return false
}
