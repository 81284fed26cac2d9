package wire

import (
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol"
)

func TestABinaryFormatIsBinaryWhateverItsBytes(t *testing.T) {
	for want, types := range map[Kind]string{
		KindBinary: `application/x-msgpack application/vnd.msgpack Application/MsgPack;v=1 application/avro avro/binary
			application/vnd.apache.avro+binary application/vnd.google.protobuf application/cloudevents+protobuf application/grpc+proto
			application/cbor-seq application/senml+cbor application/bson application/x-thrift application/vnd.apache.arrow.stream
			application/octet-stream binary/octet-stream application/x-gzip application/xml+gzip application/epub+zip
			application/x-zip-compressed application/pdf application/wasm image/svg+xml`,
		KindText: `application/xml application/atom+xml application/yaml application/x-www-form-urlencoded application/x-ndjson
			text/x-protobuf application/x-protobuf-text application/vnd.apache.thrift.json application/avro+xml application/grpc-web-text
			application/vnd.acme.zip-codes application/vnd.acme.narrow application/vnd.acme.order nonsense / +`,
	} {
		for contentType := range strings.FieldsSeq(types) {
			for _, data := range []string{"", "\x08\x01", "\r\n"} {
				if got := KindOf(&protocol.Event{ContentType: contentType, Data: []byte(data)}); got != want {
					t.Errorf("%q as %s: got kind %d, want %d", data, contentType, got, want)
				}
			}
		}
	}
}
