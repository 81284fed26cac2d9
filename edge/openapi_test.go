package edge

import (
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
)

// TestTheDescriptionHasAllRoutes compares the OpenAPI document with the table of routes.
func TestTheDescriptionHasAllRoutes(t *testing.T) {
	text, err := os.ReadFile("../cmd/pushd/docs/openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	var api struct {
		Paths map[string]map[string]struct {
			Alias string `json:"x-alias"`
		}
	}
	if err := json.Unmarshal(text, &api); err != nil {
		t.Fatal(err)
	}
	described := map[string]bool{}
	for path, methods := range api.Paths {
		for method, operation := range methods {
			described[strings.ToUpper(method)+" "+path] = true
			if operation.Alias != "" {
				described[strings.ToUpper(method)+" "+operation.Alias] = true
			}
		}
	}
	delete(described, "POST /v1/sources/{name}") // a node adds these; the journeys compare them with the document
	delete(described, "GET /v1/sources/{name}")
	maps.DeleteFunc(described, func(request string, _ bool) bool {
		return request == "GET /v1/webpush" || strings.Contains(request, " /v1/topics/{topic}/devices")
	})
	var o Options
	withAllRoutes(&o)
	for _, r := range newServer(o, nil).routes {
		if r.Public && !strings.HasSuffix(r.Path, "z") { // pages and scripts
			continue
		}
		for method := range r.Methods {
			if request := method + " " + r.Path; method != http.MethodHead && !described[request] {
				t.Errorf("openapi.json lacks %s", request)
			} else {
				delete(described, request)
			}
		}
	}
	for _, request := range slices.Sorted(maps.Keys(described)) {
		t.Errorf("openapi.json has %s, which is no route", request)
	}
}
