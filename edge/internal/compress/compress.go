// Package compress compresses answers with zstd or gzip, outside the event loops. If
// several clients get the same answer, it is compressed only once.
//
// An answer with a secret must not be compressed if an attacker can choose a part of it
// and see its length: that reveals the secret (the BREACH attack). The attack needs a
// browser that adds a cookie to the attacker's requests. So callers must not compress
// answers to requests with a cookie, except for public files.
package compress

import (
	"bytes"
	"crypto/sha256"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/http1"
)

const (
	MinBytes        = 1 << 10 // smaller answers are not compressed
	maxCompressed   = 8 << 20 // bytes of answers in each of Compressor.recent and Compressor.older
	maxCompressions = 4096    // answers in each of them
)

// PickCoding returns the best content coding that a client accepts, "" for none.
func PickCoding(accept []string) string {
	best, liked := "", 0.0
	for _, line := range accept {
		for item := range strings.SplitSeq(line, ",") {
			coding, q := http1.AcceptItem(item)
			if (coding == "gzip" || coding == "zstd") && (q > liked || q == liked && q > 0 && coding == "zstd") {
				best, liked = coding, q
			}
		}
	}
	return best
}

// Compressor compresses answers, and keeps the results for a while.
type Compressor struct {
	Tasks *sync.WaitGroup // counts its goroutines

	working sync.Mutex // guards the encoders; one answer is compressed at a time
	gzip    *gzip.Writer
	zstd    *zstd.Encoder

	mu            sync.Mutex // guards what follows
	recent, older map[compressedKey]*compressed
	bytes         int // of recent
}

// compressedKey identifies a compressed answer by its hash, or a body that never changes by its address and size.
type compressedKey struct {
	coding string
	sum    [sha256.Size]byte
	shared *byte
	size   int
}

type compressed struct {
	ready   bool
	body    []byte              // nil: the compressed answer is not smaller
	waiting []func(body []byte) // called when it is ready
}

// Compress calls done with the compressed body, or with nil if that is not smaller. If
// the result is known, it does so at once, else later from another goroutine. body must
// not change before that.
func (z *Compressor) Compress(coding string, body []byte, done func([]byte)) {
	z.compress(compressedKey{coding: coding, sum: sha256.Sum256(body)}, body, done)
}

func (z *Compressor) compress(key compressedKey, body []byte, done func([]byte)) {
	z.mu.Lock()
	c := z.recent[key]
	if c == nil {
		c = z.older[key]
	}
	switch {
	case c == nil:
		c = &compressed{waiting: []func([]byte){done}}
		z.keep(key, c)
		z.mu.Unlock()
		z.Tasks.Go(func() { z.finish(c, z.encode(key.coding, body)) })
	case c.ready:
		z.mu.Unlock()
		done(c.body)
	default:
		c.waiting = append(c.waiting, done)
		z.mu.Unlock()
	}
}

// keep stores a result, and drops old ones. The caller holds z.mu.
func (z *Compressor) keep(key compressedKey, c *compressed) {
	if z.recent == nil || z.bytes > maxCompressed || len(z.recent) >= maxCompressions {
		z.recent, z.older, z.bytes = map[compressedKey]*compressed{}, z.recent, 0
	}
	z.recent[key] = c
}

func (z *Compressor) finish(c *compressed, body []byte) {
	z.mu.Lock()
	c.ready, c.body = true, body
	waiting := c.waiting
	c.waiting = nil
	z.bytes += len(body)
	z.mu.Unlock()
	for _, done := range waiting {
		done(body)
	}
}

func (z *Compressor) encode(coding string, body []byte) []byte {
	z.working.Lock()
	defer z.working.Unlock()
	var out []byte
	if coding == "zstd" {
		if z.zstd == nil {
			z.zstd, _ = zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithLowerEncoderMem(true), zstd.WithWindowSize(1<<20)) // fails only for invalid options
		}
		out = z.zstd.EncodeAll(body, nil)
	} else {
		var b bytes.Buffer
		if z.gzip == nil {
			z.gzip = gzip.NewWriter(&b)
		}
		z.gzip.Reset(&b)
		_, _ = z.gzip.Write(body) // a buffer returns no errors
		_ = z.gzip.Close()
		out = b.Bytes()
	}
	if len(out) >= len(body) {
		return nil
	}
	return bytes.Clone(out) // without unused capacity
}

// Routes makes routes of public files compress their answers.
func (z *Compressor) Routes(list []api.Route) []api.Route {
	for _, r := range list {
		for method, serve := range r.Methods {
			r.Methods[method] = z.handler(serve)
		}
	}
	return list
}

func (z *Compressor) handler(serve api.Handler) api.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		h := w.Header()
		h.Add("Vary", "Accept-Encoding")
		coding := PickCoding(r.Header["Accept-Encoding"])
		if coding == "" || r.Method != http.MethodGet || r.Header["Range"] != nil {
			return serve(w, r)
		}
		answer := &http1.Response{Fields: h}
		if err := serve(answer, r); err != nil {
			return err
		}
		body := answer.Body
		if answer.Status == http.StatusOK && len(body) >= MinBytes {
			if smaller := z.await(coding, answer); smaller != nil {
				body = smaller
				h.Set("Content-Encoding", coding)
				h.Set("Content-Length", strconv.Itoa(len(body)))
				h.Del("Accept-Ranges")
				if tag := h.Get("ETag"); strings.HasPrefix(tag, `"`) {
					h.Set("ETag", "W/"+tag) // a weak tag, because the bytes differ
				}
			}
		}
		answer.WriteHeader(http.StatusOK)
		if answer.IsShared() { // and so is its compressed form
			http1.WriteShared(w, answer.Status, body)
			return nil
		}
		w.WriteHeader(answer.Status)
		_, _ = w.Write(body) // an error means that the client is gone
		return nil
	}
}

// await returns the compressed form of a body that is not empty, or nil if that is not smaller.
func (z *Compressor) await(coding string, w *http1.Response) []byte {
	result := make(chan []byte, 1)
	done := func(smaller []byte) { result <- smaller }
	if w.IsShared() {
		z.compress(compressedKey{coding: coding, shared: &w.Body[0], size: len(w.Body)}, w.Body, done)
	} else {
		z.Compress(coding, w.Body, done)
	}
	return <-result
}
