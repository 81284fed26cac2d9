package docs

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"io/fs"
	"net/http"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/pushd/pushd/edge/http1"
)

// file is the body of a response, with a hash of it as ETag.
type file struct {
	body []byte
	tag  string
}

func newFile(body []byte) file {
	sum := sha256.Sum256(body)
	return file{body, `"` + hex.EncodeToString(sum[:12]) + `"`}
}

// readAssets returns the embedded files that are served as they are, by the path of their URL.
func readAssets() map[string]file {
	assets := map[string]file{}
	for _, pattern := range []string{"openapi.json", "*.svg", "*.png", "site/*.js", "site/*.css", "site/highlight/*.min.js", "site/highlight/*.txt"} {
		names, _ := fs.Glob(files, pattern) // fails only for a malformed pattern
		for _, name := range names {
			body, err := files.ReadFile(name)
			if err != nil {
				panic("docs: embedded file is missing: " + err.Error())
			}
			at := "/docs/" + path.Base(name)
			if name == "openapi.json" {
				at = "/" + name
			}
			assets[at] = newFile(body)
		}
	}
	return assets
}

// serve responds with a file that all requests share. Only a range or an unusual condition takes a copy.
func (f file) serve(w http.ResponseWriter, r *http.Request) {
	cached := r.Header.Get("If-None-Match")
	if r.Header["Range"] != nil || r.Header["If-Match"] != nil || cached == "*" || strings.Contains(cached, f.tag) {
		f.serveCopy(w, r)
		return
	}
	h := w.Header()
	h.Set("ETag", f.tag)
	h.Set("Accept-Ranges", "bytes")
	h.Set("Content-Length", strconv.Itoa(len(f.body)))
	http1.WriteShared(w, http.StatusOK, f.body)
}

func (f file) serveCopy(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("ETag", f.tag)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(f.body))
}
