package h2

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"
	"golang.org/x/net/http2/hpack"

	"github.com/pushd/pushd/edge/http1"
	"github.com/pushd/pushd/protocol"
)

// unknownLength is the length of a body without Content-Length.
const unknownLength = -1

// target is the pseudo-header fields of a request (RFC 9113 §8.3.1).
type target struct{ method, scheme, authority, path string }

// errMalformed is for a request that violates HTTP/2 itself (RFC 9113 §8.1.1).
var errMalformed = errors.New("the request is malformed")

// parseRequest returns a request and the length that it declares. An error other than errMalformed is the response. The
// body of a GET or HEAD is not passed on, because no route reads it.
func parseRequest(h *head, canonical *names) (r *http.Request, length int64, err error) {
	if h.tooLarge() {
		return nil, unknownLength, protocol.HeadTooLarge.Errorf("the URL and headers have more than %d bytes", http1.MaxHeaderBytes)
	}
	t, fields, ok := parseTarget(h.fields)
	if !ok || slices.ContainsFunc(fields, isInvalid) {
		return nil, 0, errMalformed
	}
	header := makeHeader(fields, canonical)
	host := cmp.Or(t.authority, header.Get("Host"))
	length, ok = declaredLength(header["Content-Length"])
	if !ok || length > 0 && h.endsStream() || strings.ContainsAny(host, "@ \t") {
		return nil, 0, errMalformed
	}
	u, err := t.url()
	if err != nil {
		return nil, length, err
	}
	delete(header, "Host")
	r = &http.Request{
		Method: t.method, URL: u, RequestURI: cmp.Or(t.path, t.authority), Host: host, Header: header,
		Proto: "HTTP/2.0", ProtoMajor: 2, Body: http.NoBody, Close: true,
	}
	if !h.endsStream() && t.method != http.MethodGet && t.method != http.MethodHead {
		if r.ContentLength = length; length == 0 {
			r.TransferEncoding = []string{"chunked"} // so that a handler waits for the end of an empty body, too
		}
	}
	return r, length, nil
}

// parseTarget returns the leading pseudo-header fields, and the other fields.
func parseTarget(fields []hpack.HeaderField) (t target, rest []hpack.HeaderField, ok bool) {
	for ; len(fields) > 0 && fields[0].IsPseudo(); fields = fields[1:] {
		f := fields[0]
		var to *string
		switch f.Name {
		case ":method":
			to = &t.method
		case ":scheme":
			to = &t.scheme
		case ":authority":
			to = &t.authority
		case ":path":
			to = &t.path
		}
		repeated := slices.ContainsFunc(fields[1:], func(other hpack.HeaderField) bool { return other.Name == f.Name })
		if to == nil || repeated || !httpguts.ValidHeaderFieldValue(f.Value) {
			return t, nil, false
		}
		*to = f.Value
	}
	return t, fields, httpguts.ValidHeaderFieldName(t.method)
}

// url parses the target. Browsers and proxies pass a bad escape on, so that gets a response. An absolute URL is
// accepted as the path, as net/http does.
func (t target) url() (*url.URL, error) {
	switch {
	case t.method == http.MethodConnect && t.scheme == "" && t.path == "" && t.authority != "": // RFC 9113 §8.5
		return &url.URL{Host: t.authority}, nil
	case t.method == http.MethodConnect, t.scheme != "http" && t.scheme != "https":
		return nil, errMalformed
	}
	u, err := url.ParseRequestURI(t.path)
	if escape, ok := errors.AsType[url.EscapeError](err); ok {
		return nil, protocol.BadRequest.Errorf("%v; write a literal %% in a URL as %%25", escape)
	} else if err != nil || u.Opaque != "" {
		return nil, errMalformed
	}
	return u, nil
}

// isInvalid reports whether a field is not a valid regular one (RFC 9113 §8.2).
func isInvalid(f hpack.HeaderField) bool {
	switch {
	case !httpguts.ValidHeaderFieldName(f.Name), strings.ToLower(f.Name) != f.Name, isConnectionSpecific(f.Name):
		return true
	case f.Name == "te":
		return f.Value != "" && !strings.EqualFold(f.Value, "trailers")
	}
	return !httpguts.ValidHeaderFieldValue(f.Value)
}

// makeHeader trims values as HTTP/1.1 does, and joins cookies (RFC 9113 §8.2.3).
func makeHeader(fields []hpack.HeaderField, canonical *names) http.Header {
	header, values := make(http.Header, len(fields)), make([]string, len(fields))
	for i, f := range fields {
		name := canonical.of(f.Name)
		values[i] = strings.Trim(f.Value, " \t")
		if earlier := header[name]; earlier != nil {
			header[name] = append(earlier, values[i])
		} else {
			header[name] = values[i : i+1 : i+1]
		}
	}
	if cookies := header["Cookie"]; len(cookies) > 1 {
		header["Cookie"] = []string{strings.Join(cookies, "; ")}
	}
	return header
}

// declaredLength parses the values of Content-Length, which must agree (RFC 9110 §8.6).
func declaredLength(values []string) (length int64, ok bool) {
	if len(values) == 0 {
		return unknownLength, true
	}
	n, err := strconv.ParseUint(values[0], 10, 63)
	return int64(n), err == nil && !slices.ContainsFunc(values, func(v string) bool { return v != values[0] })
}
