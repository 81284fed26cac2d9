package http1

import (
	"bytes"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"time"
)

// Response is an http.ResponseWriter that collects an answer.
type Response struct {
	Fields http.Header
	Status int
	NoBody bool // do not send Body, because the request was a HEAD
	Body   []byte

	shared bool // see WriteShared
}

// NewResponse returns an empty answer to r, which is nil for a malformed request.
func NewResponse(r *http.Request) *Response {
	w := &Response{Fields: http.Header{"X-Content-Type-Options": {"nosniff"}}}
	if r != nil {
		w.NoBody = r.Method == http.MethodHead
		if r.ProtoMinor == 0 && !r.Close {
			w.Fields.Set("Connection", "keep-alive") // the default of HTTP/1.0 is close
		}
	}
	return w
}

// Header implements [http.ResponseWriter], as do WriteHeader and Write.
func (w *Response) Header() http.Header { return w.Fields }

func (w *Response) WriteHeader(status int) {
	if w.Status == 0 {
		w.Status = status
	}
}

func (w *Response) Write(b []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	w.Body, w.shared = append(w.Body, b...), false
	return len(b), nil
}

// WriteShared is w.Write for a whole body that never changes, such as an embedded file. If w is a [Response] or wraps
// one, that refers to the body instead of copying it.
func WriteShared(w http.ResponseWriter, status int, body []byte) {
	w.WriteHeader(status)
	r := responseOf(w)
	if r == nil || len(r.Body) > 0 {
		_, _ = w.Write(body) // an error means that the client is gone
		return
	}
	r.Body, r.shared = slices.Clip(body), true
}

// responseOf unwraps w as [http.ResponseController] does. It returns nil if no Response is inside.
func responseOf(w http.ResponseWriter) *Response {
	for {
		switch inner := w.(type) {
		case *Response:
			return inner
		case interface{ Unwrap() http.ResponseWriter }:
			w = inner.Unwrap()
		default:
			return nil
		}
	}
}

// IsShared reports whether Body is one that [WriteShared] was given, which must not be changed.
func (w *Response) IsShared() bool { return w.shared }

// Head returns the encoded status line and headers.
func (w *Response) Head() []byte {
	w.WriteHeader(http.StatusOK)
	b := bytes.NewBuffer(AppendStatus(nil, w.Status))
	_ = w.Fields.Write(b)
	b.WriteString("\r\n")
	return b.Bytes()
}

// Bytes returns the encoded answer.
func (w *Response) Bytes() []byte {
	if w.NoBody {
		return w.Head()
	}
	return append(w.Head(), w.Body...)
}

// AppendStatus appends the status line and the header Date.
func AppendStatus(dst []byte, status int) []byte {
	dst = strconv.AppendInt(append(dst, "HTTP/1.1 "...), int64(status), 10)
	dst = append(append(dst, ' '), http.StatusText(status)...)
	return appendDate(append(dst, "\r\n"...), time.Now())
}

// appendDate appends the header Date (RFC 9110 §6.6.1).
func appendDate(dst []byte, now time.Time) []byte {
	d := dateField.Load()
	if second := now.Unix(); d == nil || d.second != second {
		d = &dateLine{second, "Date: " + now.UTC().Format(http.TimeFormat) + "\r\n"}
		dateField.Store(d)
	}
	return append(dst, d.text...)
}

// dateField is the last header Date, which all answers of the same second share.
var dateField atomic.Pointer[dateLine]

type dateLine struct {
	second int64
	text   string
}
