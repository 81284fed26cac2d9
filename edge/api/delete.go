package api

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/pushd/pushd/protocol"
)

// unconditional wraps a DELETE handler. It rejects parameters, preconditions and bodies:
// the client may expect them to narrow the deletion, and ignoring them would delete more.
// keys are the parameters that identify the resource.
func unconditional(remove Handler, keys ...string) Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		values, err := ParseQuery(r)
		if err != nil {
			return err
		}
		for _, key := range keys {
			values.Del(key)
		}
		if len(values) > 0 {
			return errNarrowedDelete("parameter "+protocol.Quote(slices.Sorted(maps.Keys(values))[0]), keys)
		}
		for _, name := range []string{"If-Match", "If-Unmodified-Since", "Range"} {
			if value := r.Header.Get(name); value != "" && value != "*" {
				return errNarrowedDelete("header "+name, keys)
			}
		}
		if r.ContentLength == 0 {
			return remove(w, r)
		}
		body, err := readBody(w, r, maxChangeBody)
		if err != nil {
			return err
		}
		switch strings.Join(strings.Fields(string(body)), "") {
		case "", "{}", "[]", "null", `""`:
			return remove(w, r)
		}
		if repeatsResource(r, body) {
			return remove(w, r)
		}
		return errNarrowedDelete("request body", keys)
	}
}

// repeatsResource reports whether a body is the resource of the path, which some REST
// libraries send. A topic's other fields could be meant as a range of its events.
func repeatsResource(r *http.Request, body []byte) bool {
	var fields map[string]any
	if json.Unmarshal(body, &fields) != nil {
		return false
	}
	names := func(key string) bool { return r.PathValue(key) != "" && fields[key] == r.PathValue(key) }
	return names("id") || names("pattern") || names("topic") && len(fields) == 1
}

func errNarrowedDelete(what string, keys []string) error {
	if len(keys) > 0 {
		return protocol.BadRequest.Errorf("unsupported %s: this DELETE takes only %s, in the URL; nothing was deleted", what, strings.Join(keys, ", "))
	}
	return protocol.BadRequest.Errorf("unsupported %s: DELETE removes the whole resource and takes no parameters; nothing was deleted", what)
}
