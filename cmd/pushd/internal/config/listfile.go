package config

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol/input"
)

// listFile is a YAML or JSON list of entries that have named fields and secrets, such as Pusher apps.
// Errors never quote a value, because a misplaced one may be a secret.
type listFile struct {
	path    string
	noun    string // what an entry is, such as "app"
	example string // an entry
	limit   int    // of entries; add enforces it
	fields  []string
	lists   []string // the fields that may have several values
	add     func(fields []listField) error

	secretFiles []string // that the entries name
	anchors     *yamlAnchors
	mappings    map[string][]listField // by anchor
}

// listField is a known field. Its values are expanded, unless they are secrets.
type listField struct {
	key    ast.Node // for the line number
	name   string
	values []string
}

func (f listField) value() string { return strings.Join(f.values, ",") }

// fieldError is an error of add that is about one field.
type fieldError struct {
	listField
	error
}

func (f *listFile) form() string { return "want a list of " + f.noun + "s, such as - " + f.example }

// secretFile makes a path in the file relative to the file, and records it.
func (f *listFile) secretFile(path string) string {
	if !filepath.IsAbs(path) {
		path = filepath.Join(filepath.Dir(f.path), path)
	}
	f.secretFiles = append(f.secretFiles, path)
	return path
}

// read rejects an empty file, which is more likely an accident than a wish to remove every entry.
func (f *listFile) read() error {
	path := f.path
	text, err := input.ReadFileAtMost(path, MaxAppsFileBytes)
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		return err
	} else if err != nil {
		return fmt.Errorf("%w; %s, at most %d of them", err, f.form(), f.limit)
	}
	parsed, err := parseYAML(text, MaxAppsFileBytes)
	if errors.Is(err, errYAMLLimit) {
		return fmt.Errorf("%s: %w; at most %d %ss are allowed", path, err, f.limit, f.noun)
	} else if err != nil {
		if syntax, ok := errors.AsType[yaml.Error](err); ok && syntax.GetToken() != nil {
			path += fmt.Sprint(":", syntax.GetToken().Position.Line)
		}
		return fmt.Errorf("%s: invalid YAML; use ordinary spaces instead of tabs or no-break spaces, remove Markdown fences, set each field once, and quote values with special characters", path)
	}
	f.anchors, f.mappings = newYAMLAnchors(), map[string][]listField{}
	found := false
	for _, doc := range parsed.Docs {
		root, _ := unwrap(doc.Body)
		switch body := root.(type) {
		case nil, *ast.NullNode, *ast.CommentGroupNode, *ast.DirectiveNode:
		case *ast.SequenceNode:
			found = true
			for _, entry := range body.Values {
				if err := f.readEntry(entry); err != nil {
					return err
				}
			}
		default:
			return f.errorAt(body, f.form())
		}
	}
	if !found {
		return fmt.Errorf("%s is empty; %s, or [] for none", path, f.form())
	}
	return nil
}

func (f *listFile) errorAt(node ast.Node, problem string) error {
	return fmt.Errorf("%s:%d: %s", f.path, node.GetToken().Position.Line, problem)
}

// unwrap returns a node without its anchor and tag, and the anchor's name.
func unwrap(node ast.Node) (_ ast.Node, anchor string) {
	for {
		switch n := node.(type) {
		case *ast.AnchorNode:
			node, anchor = n.Value, n.Name.GetToken().Value
		case *ast.TagNode:
			node = n.Value
		default:
			return node, anchor
		}
	}
}

func (f *listFile) readEntry(node ast.Node) error {
	fields, err := f.readFields(node)
	if err != nil {
		return err
	}
	err = f.add(fields)
	if in, ok := errors.AsType[fieldError](err); ok {
		return f.errorAt(in.key, in.name+": "+in.Error())
	} else if err != nil {
		return f.errorAt(node, err.Error())
	}
	return nil
}

// readFields returns the fields of a mapping, or of an alias of one.
func (f *listFile) readFields(node ast.Node) (fields []listField, err error) {
	inner, anchor := unwrap(node)
	switch n := inner.(type) {
	case *ast.AliasNode:
		var known bool
		if fields, known = f.mappings[n.Value.GetToken().Value]; !known {
			err = f.errorAt(node, "unknown alias: no earlier "+f.noun+" has this anchor")
		}
		for _, field := range fields {
			if tooMuch := f.anchors.repeat(field.value()); tooMuch != nil {
				err = f.errorAt(node, tooMuch.Error())
			}
		}
	case ast.MapNode:
		fields, err = f.readMapping(n)
	default:
		err = f.errorAt(node, f.form())
	}
	if anchor != "" {
		f.mappings[anchor] = fields
	}
	return fields, err
}

func (f *listFile) readMapping(mapping ast.MapNode) (own []listField, err error) {
	var inherited []listField
	for entries := mapping.MapRange(); entries.Next(); {
		key := entries.Key()
		if key.Type() == ast.MergeKeyType {
			if inherited, err = f.readMerge(inherited, entries.Value()); err != nil {
				return nil, err
			}
			continue
		}
		name, _ := f.anchors.resolve(key) // a key that is not a scalar is unknown
		if !slices.Contains(f.fields, name.text) {
			return nil, f.errorAt(key, "unknown field; each "+f.noun+" has "+strings.Join(f.fields, ", ")+usage.DidYouMean(name.text, f.fields))
		}
		values, err := f.values(entries.Value(), name.text)
		if err != nil {
			return nil, f.errorAt(key, name.text+": "+err.Error())
		}
		own = append(own, listField{key, name.text, values})
	}
	return withDefaults(own, inherited), nil
}

// readMerge adds the value of a merge key to fields. In a list, earlier mappings take precedence.
func (f *listFile) readMerge(fields []listField, node ast.Node) ([]listField, error) {
	sources := []ast.Node{node}
	if list, ok := node.(*ast.SequenceNode); ok {
		sources = list.Values
	}
	for _, source := range sources {
		defaults, err := f.readFields(source)
		if err != nil {
			return nil, err
		}
		fields = withDefaults(fields, defaults)
	}
	return fields, nil
}

// withDefaults adds the defaults that fields do not override. The fields for secrets override each other.
func withDefaults(fields, defaults []listField) []listField {
	return append(fields, slices.DeleteFunc(slices.Clone(defaults), func(d listField) bool {
		return slices.ContainsFunc(fields, func(f listField) bool {
			return f.name == d.name || isSecretField(f.name) && isSecretField(d.name)
		})
	})...)
}

// values resolves and expands the value of a field.
func (f *listFile) values(node ast.Node, field string) ([]string, error) {
	v, err := f.anchors.resolve(node)
	switch {
	case err != nil:
		return nil, err
	case v.problem != "":
		return nil, errors.New("a value that starts with * or ! needs quotes")
	case v.list && !slices.Contains(f.lists, field):
		return nil, errors.New("want one value, not a list")
	case isSecretField(field) && field != "secret_file":
		return v.scalars(), nil // the reader of secrets expands them
	}
	text, problem := new(expansion).expand(input.Trim(v.text), field == "secret_file")
	if problem != "" {
		return nil, errors.New("the value has an unset variable or an unsupported placeholder; write a variable as ${NAME}")
	}
	return []string{text}, nil
}

func isSecretField(name string) bool { return strings.HasPrefix(name, "secret") }
