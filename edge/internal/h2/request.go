package h2

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"
	"golang.org/x/net/http2/hpack"
)

// unknownLength is the length of a body without Content-Length.
const unknownLength = -1

// target is the pseudo-header fields of a request (RFC 9113 §8.3.1).
type target struct{ method, scheme, authority, path string }

// parseRequest returns a request and the length that it declares, or nil if it is malformed. The body of a GET or HEAD is
// not passed on, because no route reads it.
func parseRequest(h *head, canonical *names) (r *http.Request, length int64) {
	t, fields, ok := parseTarget(h.fields)
	if !ok || slices.ContainsFunc(fields, isInvalid) {
		return nil, 0
	}
	header := makeHeader(fields, canonical)
	length, ok = declaredLength(header["Content-Length"])
	if !ok || length > 0 && h.endsStream() {
		return nil, 0
	}
	host, u := cmp.Or(t.authority, header.Get("Host")), t.url()
	if u == nil || strings.Contains(host, "@") {
		return nil, 0
	}
	delete(header, "Host")
	r = &http.Request{
		Method: t.method, URL: u, RequestURI: cmp.Or(t.path, t.authority), Host: host, Header: header,
		Proto: "HTTP/2.0", ProtoMajor: 2, Body: http.NoBody, Close: true,
	}
	if !h.endsStream() && t.method != http.MethodGet && t.method != http.MethodHead {
		r.ContentLength = cmp.Or(length, unknownLength) // a handler waits for the end of an empty body, too
	}
	return r, length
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

// url returns nil if the target is invalid.
func (t target) url() *url.URL {
	switch {
	case t.method == http.MethodConnect && t.scheme == "" && t.path == "" && t.authority != "": // RFC 9113 §8.5
		return &url.URL{Host: t.authority}
	case t.method == http.MethodConnect, t.scheme != "http" && t.scheme != "https", t.path != "*" && !strings.HasPrefix(t.path, "/"):
		return nil
	}
	u, err := url.ParseRequestURI(t.path)
	if err != nil {
		return nil
	}
	return u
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
