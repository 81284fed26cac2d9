package docs

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "regenerate http-api.md")

// openAPI is the part of openapi.json that http-api.md shows.
type openAPI struct {
	Tags       []struct{ Name string }
	Paths      map[string]map[string]apiOperation
	Components struct{ Schemas map[string]apiSchema }
}

type apiOperation struct {
	Tags        []string
	Summary     string
	Permission  string `json:"x-right"`
	Security    *[]any // empty for a public route
	Parameters  []struct{ Name, In, Description string }
	RequestBody *apiBody
	Responses   map[string]apiBody
}

type apiBody struct {
	Description string
	Content     map[string]struct{ Schema apiSchema }
}

type apiSchema struct {
	OneOf       []apiSchema
	AnyOf       []apiSchema
	Ref         string `json:"$ref"`
	Type        any    // a name or a list of names
	Description string
	Enum        []string
	Required    []string
	Items       *apiSchema
	Properties  map[string]apiSchema
}

// TestTheHTTPAPIPageHasAllPaths compares the page with openapi.json, which package edge checks against its routes.
func TestTheHTTPAPIPageHasAllPaths(t *testing.T) {
	text, err := files.ReadFile("openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	var api openAPI
	if err := json.Unmarshal(text, &api); err != nil {
		t.Fatal(err)
	}
	want := api.page()
	if *update {
		if err := os.WriteFile("http-api.md", []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile("http-api.md"); err != nil || string(got) != want {
		t.Errorf("http-api.md differs from openapi.json (%v); run go test ./cmd/pushd/docs -run HTTPAPI -update", err)
	}
}

const apiIntro = "# HTTP API\n\n" +
	"Every node serves every route, and this reference as OpenAPI at `/openapi.json`.\n\n" +
	"```sh\ncurl http://127.0.0.1:7340/v1/cluster\n```\n\n" +
	"- With [authentication](auth.md), send `Authorization: Bearer …`.\n" +
	"- Bodies are JSON unless noted. An error is a [Problem](http-api.md#problem-object) with a [code](errors.md).\n" +
	"- For pagination, pass a list's `next` value as `after`.\n" +
	"- Times are RFC 3339 in UTC. Fields that end in `_ms` are milliseconds; other durations are strings such as `24h` or `72h0m0s`.\n"

func (api openAPI) page() string {
	var b strings.Builder
	b.WriteString(apiIntro)
	for _, tag := range api.Tags {
		fmt.Fprintf(&b, "\n## %s\n", tag.Name)
		for _, route := range slices.Sorted(maps.Keys(api.Paths)) {
			for _, method := range []string{"get", "post", "put", "patch", "delete"} {
				if op, ok := api.Paths[route][method]; ok && op.Tags[0] == tag.Name {
					fmt.Fprintf(&b, "\n### %s %s\n", strings.ToUpper(method), route)
					op.write(&b)
				}
			}
		}
	}
	b.WriteString("\n## Bodies\n")
	for _, name := range slices.Sorted(maps.Keys(api.Components.Schemas)) {
		fmt.Fprintf(&b, "\n### %s object\n", name)
		api.Components.Schemas[name].writeFields(&b)
	}
	return b.String()
}

func (op apiOperation) write(b *strings.Builder) {
	permission := cmp.Or(op.Permission, "any valid token")
	if op.Security != nil {
		permission = "none"
	}
	fmt.Fprintf(b, "\n%s.\n\n- Permission: %s\n", op.Summary, permission)
	if op.RequestBody != nil {
		fmt.Fprintf(b, "- Request: %s\n", op.RequestBody.text())
	}
	for _, status := range slices.Sorted(maps.Keys(op.Responses)) {
		if status != "default" && status != "4XX" {
			fmt.Fprintf(b, "- %s: %s\n", status, op.Responses[status].text())
		}
	}
	head := "\n| Parameter | In | Meaning |\n|---|---|---|\n"
	for _, p := range op.Parameters {
		if p.In != "path" {
			fmt.Fprintf(b, "%s| `%s` | %s | %s |\n", head, p.Name, p.In, p.Description)
			head = ""
		}
	}
}

// text describes the JSON form of a body and names its other media types.
func (body apiBody) text() string {
	var forms []string
	for _, media := range slices.Sorted(maps.Keys(body.Content)) {
		if media == "application/json" {
			forms = slices.Insert(forms, 0, body.Content[media].Schema.text())
		} else {
			forms = append(forms, "`"+media+"`")
		}
	}
	list := strings.Join(forms, " or ")
	if body.Description == "" || list == "" {
		return body.Description + list
	}
	return body.Description + " (" + list + ")"
}

// text describes a type on one line.
func (s apiSchema) text() string {
	switch {
	case s.Ref != "":
		name := path.Base(s.Ref)
		return fmt.Sprintf("[%s](http-api.md#%s-object)", name, strings.ToLower(name))
	case s.Items != nil:
		return "array of " + s.Items.text()
	case s.Enum != nil:
		return "`" + strings.Join(s.Enum, "`, `") + "`"
	case s.Properties != nil:
		var fields []string
		for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
			fields = append(fields, "`"+name+"`: "+s.Properties[name].text())
		}
		return "{" + strings.Join(fields, ", ") + "}"
	case s.OneOf != nil || s.AnyOf != nil:
		var forms []string
		for _, form := range slices.Concat(s.OneOf, s.AnyOf) {
			forms = append(forms, form.text())
		}
		return strings.Join(forms, " or ")
	case s.Type == nil:
		return "any"
	}
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(s.Type), "[]"), " ", " or ")
}

func (s apiSchema) writeFields(b *strings.Builder) {
	if s.Description != "" {
		fmt.Fprintf(b, "\n%s.\n", s.Description)
	}
	b.WriteString("\n| Field | Type | Notes |\n|---|---|---|\n")
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		field := s.Properties[name]
		kind := field.text()
		if slices.Contains(s.Required, name) {
			kind += " (required)"
		}
		fmt.Fprintf(b, "| `%s` | %s | %s |\n", name, kind, field.Description)
	}
}
