package cli

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/protocol/client"
)

func TestOnlyTextWithoutALineFeedGetsOne(t *testing.T) {
	for _, row := range []struct{ contentType, data, want string }{
		{"text/plain", "one", "one\n"},
		{"text/plain", "one\n", "one\n"},
		{"text/plain", "", "\n"},
		{"text/plain", "caf\xe9", "caf\xe9\n"},
		{"text/plain", "\x08\x96\x01", "\x08\x96\x01"},
		{"application/json", "{}", "{}\n"},
		{"application/x-protobuf", "\x08\x96\x01", "\x08\x96\x01"},
		{"application/x-msgpack", "1", "1"},
	} {
		var out bytes.Buffer
		c := cli.NewContext(&cli.App{Writer: &out}, nil, nil)
		err := printEvent(c, &printer{&out, "table"}, &client.Event{ContentType: row.contentType, Data: []byte(row.data)})
		if err != nil || out.String() != row.want {
			t.Errorf("%q as %s: got %q (%v), want %q", row.data, row.contentType, out.String(), err, row.want)
		}
	}
}

func TestListenPrintsABinaryBodyAsBase64(t *testing.T) {
	for _, row := range []struct{ contentType, body, want string }{
		{"application/x-protobuf", "\x08\x96\x01", `"data_base64":"CJYB"`},
		{"application/x-msgpack", "1", `"data_base64":"MQ=="`},
		{"application/x-msgpack", "", `"data_base64":""`},
		{"text/plain", "", `"data":""`},
		{"application/json", `{"a":1}`, `"data":{"a":1}`},
	} {
		var out bytes.Buffer
		r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(row.body))
		r.Header.Set("Content-Type", row.contentType)
		l := &listener{p: &printer{&out, "ndjson"}, status: http.StatusOK}
		l.ServeHTTP(httptest.NewRecorder(), r)
		if want := `"` + row.contentType + `",` + row.want + "}\n"; !strings.HasSuffix(out.String(), want) {
			t.Errorf("%q: got %s, want it to end with %s", row.body, out.String(), want)
		}
	}
}
