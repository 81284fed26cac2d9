package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"

	"github.com/pushd/pushd/edge/pusher"
	"github.com/pushd/pushd/protocol/input"
)

const appsFileForm = "want a list of apps, such as - {id: 1001, key: KEY, secret: SECRET}"

// appsFile is a YAML or JSON list of Pusher apps being read.
type appsFile struct {
	path     string
	anchors  *yamlAnchors
	mappings map[string][]appField // by anchor
}

// appField is a known field with its expanded value.
type appField struct {
	key         ast.Node // for the line number
	name, value string
}

// readAppsFile rejects an empty file, which is more likely an accident than a wish to disconnect everybody.
func readAppsFile(path string, apps *appList) error {
	text, err := input.ReadFileAtMost(path, maxAppsFileBytes)
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		return err
	} else if err != nil {
		return fmt.Errorf("%w; %s, at most %d of them", err, appsFileForm, maxPusherApps)
	}
	parsed, err := parseYAML(text, maxAppsFileBytes)
	if errors.Is(err, errYAMLLimit) {
		return fmt.Errorf("%s: %w; at most %d apps are allowed", path, err, maxPusherApps)
	} else if err != nil {
		if syntax, ok := errors.AsType[yaml.Error](err); ok && syntax.GetToken() != nil {
			path += fmt.Sprint(":", syntax.GetToken().Position.Line)
		}
		return fmt.Errorf("%s: invalid YAML; use ordinary spaces instead of tabs or no-break spaces, remove Markdown fences, set each field once, and quote values with special characters", path)
	}
	f, found := appsFile{path, newYAMLAnchors(), map[string][]appField{}}, false
	for _, doc := range parsed.Docs {
		root, _ := unwrap(doc.Body)
		switch body := root.(type) {
		case nil, *ast.NullNode, *ast.CommentGroupNode, *ast.DirectiveNode:
		case *ast.SequenceNode:
			found = true
			for _, entry := range body.Values {
				if err := f.readApp(entry, apps); err != nil {
					return err
				}
			}
		default:
			return f.errorAt(body, appsFileForm)
		}
	}
	if !found {
		return fmt.Errorf("%s is empty; %s, or [] for none", path, appsFileForm)
	}
	return nil
}

func (f appsFile) errorAt(node ast.Node, problem string) error {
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

func (f appsFile) readApp(node ast.Node, apps *appList) error {
	given, err := f.readFields(node)
	if err != nil {
		return err
	}
	var app pusher.App
	var secret input.Secret
	setters := f.fields(&app, &secret)
	for _, field := range given {
		if err := setters[field.name](field.value); err != nil {
			return f.errorAt(field.key, field.name+": "+err.Error())
		}
	}
	if err := apps.add(app, secret); err != nil {
		return f.errorAt(node, err.Error())
	}
	return nil
}

// readFields returns the fields of a mapping, or of an alias of one.
func (f appsFile) readFields(node ast.Node) (fields []appField, err error) {
	inner, anchor := unwrap(node)
	switch n := inner.(type) {
	case *ast.AliasNode:
		var known bool
		if fields, known = f.mappings[n.Value.GetToken().Value]; !known {
			err = f.errorAt(node, "unknown alias: no earlier app has this anchor")
		}
		for _, field := range fields {
			if tooMuch := f.anchors.repeat(field.value); tooMuch != nil {
				err = f.errorAt(node, tooMuch.Error())
			}
		}
	case ast.MapNode:
		fields, err = f.readMapping(n)
	default:
		err = f.errorAt(node, appsFileForm)
	}
	if anchor != "" {
		f.mappings[anchor] = fields
	}
	return fields, err
}

func (f appsFile) readMapping(mapping ast.MapNode) (own []appField, err error) {
	var inherited []appField
	known := slices.Sorted(maps.Keys(f.fields(new(pusher.App), nil)))
	for entries := mapping.MapRange(); entries.Next(); {
		key := entries.Key()
		if key.Type() == ast.MergeKeyType {
			if inherited, err = f.readMerge(inherited, entries.Value()); err != nil {
				return nil, err
			}
			continue
		}
		name, _ := f.anchors.resolve(key) // a key that is not a scalar is unknown
		if !slices.Contains(known, name.text) {
			return nil, f.errorAt(key, "unknown field; an app has "+strings.Join(known, ", ")+didYouMean(name.text, known))
		}
		value, err := f.value(entries.Value(), name.text)
		if err != nil {
			return nil, f.errorAt(key, name.text+": "+err.Error())
		}
		own = append(own, appField{key, name.text, value})
	}
	return withDefaults(own, inherited), nil
}

// readMerge adds the value of a merge key to fields. In a list, earlier mappings take precedence.
func (f appsFile) readMerge(fields []appField, node ast.Node) ([]appField, error) {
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

// withDefaults adds the defaults that fields do not override. secret and secret_file override each other.
func withDefaults(fields, defaults []appField) []appField {
	return append(fields, slices.DeleteFunc(slices.Clone(defaults), func(d appField) bool {
		return slices.ContainsFunc(fields, func(f appField) bool {
			return strings.TrimSuffix(f.name, "_file") == strings.TrimSuffix(d.name, "_file")
		})
	})...)
}

// value resolves and expands the value of a field.
func (f appsFile) value(node ast.Node, field string) (string, error) {
	v, err := f.anchors.resolve(node)
	switch {
	case err != nil:
		return "", err
	case v.problem != "":
		return "", errors.New("a value that starts with * or ! needs quotes")
	case v.list && field != "origins":
		return "", errors.New("want one value, not a list")
	case field == "secret":
		return v.text, nil // the reader of secrets expands it
	}
	text, problem := new(expansion).expand(input.Trim(v.text), field == "secret_file")
	if problem != "" {
		return "", errors.New("the value has an unset variable or an unsupported placeholder; write a variable as ${NAME}")
	}
	return text, nil
}

// fields returns a setter for each field of an app.
func (f appsFile) fields(a *pusher.App, secret *input.Secret) map[string]func(string) error {
	setSecret := func(value input.Secret, err error) error {
		if secret.Reveal() != "" {
			return errors.New("set either secret or secret_file")
		}
		*secret = value
		return err
	}
	return map[string]func(string) error{
		"id":     func(value string) error { a.ID = value; return nil },
		"key":    func(value string) error { a.Key = value; return nil },
		"secret": func(value string) error { return setSecret(input.ParseSecret(value)) },
		"secret_file": func(path string) error {
			if !filepath.IsAbs(path) {
				path = filepath.Join(filepath.Dir(f.path), path)
			}
			return setSecret(input.ReadSecret(path, input.ParseStoredSecret))
		},
		"enabled":            setWhen(false, &a.Disabled),
		"store":              setWhen(false, &a.Ephemeral),
		"client_events":      setWhen(false, &a.NoClientEvents),
		"subscription_count": setWhen(true, &a.SubscriptionCount),
		"max_connections": func(value string) (err error) {
			if a.MaxConnections, err = input.Int(value); err != nil || a.MaxConnections < 0 {
				return errors.New("want a positive number, or 0 for no limit")
			}
			return nil
		},
		"origins": func(value string) (err error) {
			a.Origins = input.List(strings.Fields(value)...)
			for i := 0; i < len(a.Origins) && err == nil; i++ {
				if a.Origins[i] != "*" {
					a.Origins[i], err = input.Origin(a.Origins[i])
				}
			}
			return err
		},
	}
}

// setWhen returns a setter that makes a field true if the value equals when.
func setWhen(when bool, field *bool) func(string) error {
	return func(text string) error {
		value, err := input.Bool(text)
		if err != nil {
			return errors.New("want true or false")
		}
		*field = value == when
		return nil
	}
}
