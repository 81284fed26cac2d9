package http1

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/net/http/httpguts"

	"github.com/pushd/pushd/protocol"
)

// Limits of a request's head.
const (
	MaxHeaderBytes = 32 << 10 // request line and headers
	headSlack      = 4 << 10  // net/http also accepts so many bytes more
	maxFirstLine   = 1 << 10  // a longer first line is not checked before the head is complete
)

// headReader is a pooled buffered reader of a request's head.
type headReader struct {
	source bytes.Reader
	in     *bufio.Reader
}

var headReaders = sync.Pool{New: func() any { return &headReader{in: bufio.NewReaderSize(nil, 4<<10)} }}

// ParseHead parses the head of the request at the start of b, and returns the head's
// length. If the head is incomplete, r is nil. Errors have the same status as those of
// http.Server.
func ParseHead(b []byte) (r *http.Request, n int, err error) {
	if !bytes.Contains(b, []byte("\n\r\n")) && !bytes.Contains(b, []byte("\n\n")) {
		return nil, 0, checkBegun(b)
	}
	h := headReaders.Get().(*headReader)
	defer func() {
		h.source.Reset(nil)
		headReaders.Put(h)
	}()
	h.source.Reset(b)
	h.in.Reset(&h.source)
	r, err = http.ReadRequest(h.in)
	n = len(b) - h.source.Len() - h.in.Buffered()
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF):
		return nil, 0, checkBegun(b)
	case err != nil && strings.Contains(err.Error(), "transfer encoding"):
		return nil, 0, protocol.NotImplemented.Errorf("%v; send the body with Content-Length, or chunked", err)
	case err != nil:
		return nil, 0, errMalformed(err)
	}
	r.Close = r.Close || isAmbiguous(r, b[:n]) || r.Method == http.MethodConnect // what follows may be meant for the tunnel
	return r, n, checkHead(r, b[:n])
}

// checkBegun returns an error if an incomplete head can't become valid. It runs again
// whenever more bytes have come, so it checks only a short first line.
func checkBegun(b []byte) error {
	if len(b) > MaxHeaderBytes+headSlack {
		return errHeadTooLarge()
	}
	line, _, whole := bytes.Cut(b, []byte("\n"))
	if !whole || len(line) > maxFirstLine {
		return nil
	}
	_, err := http.ReadRequest(bufio.NewReader(io.MultiReader(bytes.NewReader(line), strings.NewReader("\n\n"))))
	if err != nil {
		return errMalformed(err)
	}
	return nil
}

func errMalformed(err error) error {
	if escape, ok := errors.AsType[url.EscapeError](err); ok {
		return protocol.BadRequest.Errorf("%v; write a literal %% in a URL as %%25", escape)
	}
	return protocol.BadRequest.Errorf("this is not an HTTP request: %v", err)
}

func errHeadTooLarge() error {
	return protocol.HeadTooLarge.Errorf("the request line and headers have more than %d bytes; keep them within %d, which HTTP/2 also accepts", MaxHeaderBytes+headSlack, MaxHeaderBytes)
}

// checkHead makes the checks of http.Server that http.ReadRequest lacks. Without them,
// "Content-Length : 9" would be an unknown header, and the body would be taken for the
// next request.
func checkHead(r *http.Request, head []byte) error {
	host, found := r.Host, r.Host != ""
	if r.URL.Host != "" || !found { // r.Host may be from the URL, or the header is empty
		host, found = headField(head, "Host")
	}
	switch {
	case len(head) > MaxHeaderBytes+headSlack:
		return errHeadTooLarge()
	case r.ProtoMajor != 1:
		return protocol.BadVersion.Errorf("%s is not supported here; send HTTP/1.1", protocol.Quote(r.Proto))
	case !found && r.ProtoAtLeast(1, 1) && r.Method != http.MethodConnect, !httpguts.ValidHostHeader(host):
		return protocol.BadRequest.Errorf("the header Host is missing or malformed")
	}
	for name, values := range r.Header {
		if !httpguts.ValidHeaderFieldName(name) || slices.ContainsFunc(values, invalidValue) {
			return protocol.BadRequest.Errorf("the header %s is malformed", protocol.Quote(name))
		}
	}
	if e := r.Header.Get("Expect"); e != "" && !ExpectsContinue(r) {
		return protocol.BadExpectation.Errorf("Expect: %s is not supported; use 100-continue", protocol.Quote(e))
	}
	return nil
}

// isAmbiguous reports whether a proxy may see the end of the request at another place
// than the node. Then the node closes the connection after the answer (RFC 9112 §6.1).
// Otherwise an attacker could hide a second request in the body, whose answer the proxy
// would send to another client.
func isAmbiguous(r *http.Request, head []byte) (is bool) {
	switch {
	case len(r.TransferEncoding) > 0:
		_, is = headField(head, "Content-Length")
	case r.ProtoMinor == 0:
		_, is = headField(head, "Transfer-Encoding")
	}
	return is
}

// headField returns a header that http.ReadRequest removes from Request.Header.
func headField(head []byte, field string) (value string, found bool) {
	for line := range bytes.Lines(head) {
		if name, value, ok := bytes.Cut(line, []byte(":")); ok && strings.EqualFold(string(name), field) {
			return string(bytes.TrimSpace(value)), true
		}
	}
	return "", false
}

func invalidValue(s string) bool { return !httpguts.ValidHeaderFieldValue(s) }

// ExpectsContinue reports whether the client waits for "100 Continue".
func ExpectsContinue(r *http.Request) bool {
	return HasToken(r.Header["Expect"], "100-continue")
}

// HasBody reports whether a request has a body.
func HasBody(r *http.Request) bool { return r.ContentLength != 0 || len(r.TransferEncoding) > 0 }

// HasToken reports whether a header with a list of tokens has this one. Case does not
// matter.
func HasToken(values []string, token string) bool {
	for _, v := range values {
		for t := range strings.SplitSeq(v, ",") {
			if strings.EqualFold(strings.TrimSpace(t), token) {
				return true
			}
		}
	}
	return false
}

// AcceptItem parses an item of an Accept header: a media range and its weight (RFC 9110
// §12.5.1).
func AcceptItem(item string) (media string, q float64) {
	media, params, _ := strings.Cut(item, ";")
	q = 1
	for p := range strings.SplitSeq(params, ";") {
		if value, ok := strings.CutPrefix(strings.TrimSpace(p), "q="); ok {
			weight, err := strconv.ParseFloat(value, 64)
			if err != nil || !(weight >= 0 && weight <= 1) {
				weight = 0
			}
			q = weight
		}
	}
	return strings.ToLower(strings.TrimSpace(media)), q
}
