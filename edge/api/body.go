package api

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/input"
	"github.com/pushd/pushd/protocol/wire"
)

// readBody reads a body of at most limit bytes. It allocates memory for received
// bytes, not for the length that the client claims.
func readBody(w http.ResponseWriter, r *http.Request, limit int) ([]byte, error) {
	c := http.NewResponseController(w)
	_ = c.SetReadDeadline(time.Now().Add(BodyTimeout)) // fails only in tests, for writers without deadlines
	if r.ContentLength > int64(limit) {
		return nil, TooLarge(limit)
	}
	body := http.MaxBytesReader(w, r.Body, int64(limit))
	b := make([]byte, 0, min(max(r.ContentLength, 512), readChunk)+1)
	for {
		n, err := body.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
		if err == io.EOF {
			_ = c.SetReadDeadline(time.Time{})
			return b, nil
		}
		if err != nil {
			if guarded, ok := r.Body.(interface{ Unread([]byte) }); ok {
				guarded.Unread(b) // the router may run the handler again
			}
			return nil, bodyError(err, limit)
		}
		if len(b) == cap(b) {
			b = slices.Grow(b, min(len(b), limit+1-len(b)))
		}
	}
}

// decodeStrict decodes one JSON object and refuses unknown fields. For error messages,
// what names the object, and like is an example.
func decodeStrict(body []byte, v any, what, like string) error {
	body, err := input.Decode(body)
	if err == nil {
		err = wire.CheckJSON(body)
	}
	if err == nil {
		d := json.NewDecoder(bytes.NewReader(body))
		d.DisallowUnknownFields()
		err = wire.LocateJSONError(d.Decode(v), body, v)
	}
	if err != nil {
		return protocol.BadJSON.Errorf("%s must have the form %s: %s%s", what, like, wire.DescribeJSONError(err), decodeAdvice(err, v))
	}
	return nil
}

// decodeAdvice returns what to add to the error of decoding into the pointer v, or "" if the correction is not evident.
func decodeAdvice(err error, v any) string {
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && strings.HasSuffix("."+e.Field, ".lease") {
		return `; write a duration with its unit, such as "30s"`
	}
	quoted, unknown := strings.CutPrefix(err.Error(), "json: unknown field ") // this error has no type
	target := reflect.TypeOf(v).Elem()
	if !unknown || target.Kind() != reflect.Struct {
		return ""
	}
	given := strings.Trim(quoted, `"`)
	for _, field := range reflect.VisibleFields(target) {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if name != "" && name != given && (fold(name) == fold(given) || fold(name) == fold(given)+"s") {
			return "; write it as " + name
		}
	}
	return ""
}

// idText is the ID of a user, an account or a token: a JSON string, or a whole number of any size.
type idText string

func (id *idText) UnmarshalJSON(b []byte) error {
	if len(bytes.Trim(b, "-0123456789")) == 0 {
		*id = idText(b)
		return nil
	}
	return json.Unmarshal(b, (*string)(id))
}

// readJSON reads a body that is one JSON object. like is an example for errors.
func readJSON(w http.ResponseWriter, r *http.Request, v any, like string) error {
	body, err := readBody(w, r, maxWebhookBody)
	if err != nil {
		return err
	}
	return decodeStrict(body, v, "the body", like)
}

// readOptionalJSON is readJSON for a body that may be empty.
func readOptionalJSON(w http.ResponseWriter, r *http.Request, v any, like string) error {
	body, err := readBody(w, r, maxSettleBody)
	if err != nil || len(bytes.TrimSpace(body)) == 0 {
		return err
	}
	return decodeStrict(body, v, "the body", like)
}

// DropBody reads and drops the rest of a refused request's body over HTTP/2. Clients
// such as curl lose the answer if the stream is reset while they send. Over HTTP/1.1,
// the event loop does this.
func DropBody(w http.ResponseWriter, r *http.Request) {
	if r.ProtoMajor == 2 {
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(DiscardTimeout))
		_, _ = io.CopyN(io.Discard, r.Body, MaxDiscard) // an error changes nothing: the request is refused anyway
	}
}

func bodyError(err error, limit int) error {
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return TooLarge(limit)
	}
	if e := ErrorOf(err); e.Code != protocol.Internal {
		return e
	}
	return protocol.BadRequest.Errorf("the request body is incomplete: %v; nothing was stored", err)
}

// TooLarge returns the error for a body with more than limit bytes.
func TooLarge(limit int) error {
	return protocol.PayloadTooLarge.Errorf("the body has more than %d bytes, the maximum here; nothing was stored", limit)
}
