package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"

	"github.com/pushd/pushd/protocol/input"
)

// maxValueBytes bounds a list, which nested aliases could otherwise grow exponentially.
const maxValueBytes = 1 << 20

var errMapping = errors.New("want a value, not a mapping; quote a value that has braces, or a space after a colon")

// yamlValue is a scalar as text, or a list as its items between commas.
type yamlValue struct {
	text    string
	list    bool // a list of other than one item
	problem string
	items   []string // of a list, whose own commas they keep
}

// scalars returns the items of a list, or the scalar.
func (v yamlValue) scalars() []string {
	if v.items == nil && !v.list {
		return []string{v.text}
	}
	return v.items
}

// yamlAnchors holds the anchored values seen so far, by name.
type yamlAnchors struct {
	values     map[string]yamlValue
	aliasBytes int // of the values that aliases have repeated
}

func newYAMLAnchors() *yamlAnchors { return &yamlAnchors{values: map[string]yamlValue{}} }

// repeat accounts for a value that an alias stands for.
func (a *yamlAnchors) repeat(text string) error {
	if a.aliasBytes += len(text); a.aliasBytes > maxAliasBytes {
		return fmt.Errorf("%w: its aliases stand for more than %d MiB", errYAMLLimit, maxAliasBytes>>20)
	}
	return nil
}

// resolve returns the value of a node. The library decodes quoted and block strings.
// Other scalars keep their spelling, because the setting decides the type: zone 010 is not 8.
func (a *yamlAnchors) resolve(node ast.Node) (v yamlValue, err error) {
	switch n := node.(type) {
	case ast.MapNode:
		return v, errMapping
	case nil, *ast.NullNode:
		return v, errors.New("want a value; remove the line to use the default")
	case *ast.StringNode:
		v.text = n.Value
	case *ast.LiteralNode:
		v.text = n.Value.Value
	case *ast.MappingKeyNode:
		return a.resolve(n.Value)
	case *ast.SequenceNode:
		return a.resolveList(n)
	case *ast.AnchorNode:
		v, err = a.resolve(n.Value)
		a.values[n.Name.GetToken().Value] = v
	case *ast.AliasNode:
		name := n.Value.GetToken().Value
		if v, ok := a.values[name]; ok {
			return v, a.repeat(v.text)
		}
		v = yamlValue{text: "*" + name, problem: "the alias *" + name + " has no anchor; quote a value that starts with *"}
	case *ast.TagNode:
		if v, err = a.resolve(n.Value); err != nil {
			return yamlValue{text: n.Start.Value, problem: "a YAML tag has no value; quote a value that starts with !"}, nil
		}
		if !slices.Contains([]string{"!", "!!str", "!!int", "!!float", "!!bool", "!!seq"}, n.Start.Value) {
			v.problem = "the YAML tag " + n.Start.Value + " is not supported"
		}
	default:
		v.text = node.GetToken().Value
	}
	return v, err
}

func (a *yamlAnchors) resolveList(n *ast.SequenceNode) (v yamlValue, err error) {
	var items []string
	size := 0
	for _, node := range n.Values {
		item, err := a.resolve(node)
		if err != nil {
			return v, err
		}
		if size += len(item.text) + 1; size > maxValueBytes {
			return v, fmt.Errorf("the list is longer than %d bytes", maxValueBytes)
		}
		v.items = append(v.items, item.scalars()...)
		if items = append(items, item.text); item.problem != "" {
			v.problem = item.problem
		}
	}
	v.text, v.list = strings.Join(items, ","), len(items) != 1
	return v, nil
}

// literalText returns the first token of a value, such as ">-" for a block string. Older
// releases took that for the value; see config.keepDataDir.
func literalText(node ast.Node) string {
	switch n := node.(type) {
	case *ast.StringNode:
		return n.Value
	case *ast.SequenceNode:
		var items []string
		for _, item := range n.Values {
			items = append(items, literalText(item))
		}
		return strings.Join(items, ",")
	}
	return node.GetToken().Value
}

// describeSyntax returns the position and cause of a syntax error, with a hint for common
// mistakes. It omits the source line, which may contain a password.
func describeSyntax(err error, text []byte) string {
	message := input.EscapeLine(input.Trim(yaml.FormatError(err, false, false)))
	syntax, ok := errors.AsType[yaml.Error](err)
	if !ok || syntax.GetToken() == nil {
		return message
	}
	lines := strings.Split(string(text), "\n")
	line := lines[max(1, min(syntax.GetToken().Position.Line, len(lines)))-1]
	for _, hint := range [][2]string{
		{"\t", "indent with spaces, not tabs"},
		{"\u00a0", "replace the no-break space with an ordinary space"},
		{"```", "remove the Markdown fence"},
		{"*", `quote a value that starts with *, as in "*"`},
		{`\`, "put a value with backslashes in single quotes"},
		{"]:", `quote an IPv6 address, as in "[::1]:7340"`},
	} {
		if strings.Contains(line, hint[0]) {
			return message + "; " + hint[1]
		}
	}
	return message
}
