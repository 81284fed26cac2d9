package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol/input"
)

// limitsKey is the mapping of the configuration file that holds groupLimits.
const limitsKey = "limits"

// readConfigFile sets in cfg what a configuration file says. An unknown key is an
// error, which names the line.
func readConfigFile(path string, cfg *Node) error {
	text, err := input.ReadFileAtMost(path, maxConfigBytes)
	if err != nil {
		return usage.New("--config: "+err.Error(), "pushctl config --help")
	}
	if err := parseConfig(path, text, cfg); err != nil {
		return usage.New("--config: "+err.Error(), "pushctl config --help")
	}
	return nil
}

func parseConfig(path string, text []byte, cfg *Node) error {
	file, err := parseYAML(text, maxConfigBytes)
	if errors.Is(err, errYAMLLimit) {
		return fmt.Errorf("%s: %w", path, err)
	} else if err != nil {
		return fmt.Errorf("%s: invalid YAML at %s", path, describeSyntax(err, text))
	}
	f := configFile{path, cfg, map[string]setting{}, newYAMLAnchors()}
	for _, s := range settings() {
		f.byPath[s.path()] = s
	}
	for _, doc := range file.Docs {
		if err := f.readMapping(doc.Body, ""); err != nil {
			return err
		}
	}
	return nil
}

// configFile is a configuration file being read into cfg.
type configFile struct {
	path    string
	cfg     *Node
	byPath  map[string]setting
	anchors *yamlAnchors
}

// readMapping reads one level of the file. prefix is "" or "limits.".
func (f *configFile) readMapping(node ast.Node, prefix string) error {
	switch n := node.(type) {
	case nil, *ast.NullNode, *ast.CommentNode, *ast.CommentGroupNode, *ast.DirectiveNode:
		return nil
	case *ast.AnchorNode:
		return f.readMapping(n.Value, prefix)
	case *ast.TagNode:
		return f.readMapping(n.Value, prefix)
	case ast.MapNode:
		for entries := n.MapRange(); entries.Next(); {
			if err := f.readEntry(entries.Key(), entries.Value(), prefix); err != nil {
				return err
			}
		}
		return nil
	}
	return fmt.Errorf("%s: want settings such as client_addr: 127.0.0.1:7340, with an ordinary space after the colon", f.place(node))
}

func (f *configFile) readEntry(keyNode, value ast.Node, prefix string) error {
	name, _ := f.anchors.resolve(keyNode) // a key that is not a scalar is unknown
	key, at := name.text, f.place(keyNode)
	s, known := f.byPath[prefix+key]
	switch {
	case keyNode.Type() == ast.MergeKeyType:
		return f.readMapping(value, prefix)
	case prefix == "" && key == limitsKey:
		return f.readMapping(value, limitsKey+".")
	case !known:
		return fmt.Errorf("%s: %s", at, unknownKey(prefix, key, f.byPath))
	case f.cfg.origins[s.name] != "":
		return fmt.Errorf("%s: %s is set twice, first at %s", at, key, f.cfg.origins[s.name])
	}
	if err := f.readValue(&s, value, at); err != nil {
		return fmt.Errorf("%s: %s: %w", at, key, err)
	}
	return nil
}

func (f *configFile) readValue(s *setting, node ast.Node, at string) error {
	v, err := f.anchors.resolve(node)
	switch {
	case errors.Is(err, errMapping) && s.name == pusherAppSetting:
		return errors.New("want a list of ID:KEY:SECRET without spaces, not a mapping; apps with named fields belong in the file that pusher_apps_file names")
	case err != nil:
		return err
	case v.list && s.kind() != "list":
		v.problem = "this setting takes one value, not a list"
	case v.list && v.text == "":
		f.cfg.origins[s.name] = at // the list stays empty
		return nil
	}
	if v.problem != "" {
		f.cfg.warn("%s: %s: %s", at, s.key(), v.problem)
	}
	if s.name == "data-dir" {
		f.cfg.literalDataDir = literalText(node)
	}
	return f.cfg.set(s, v.text, at)
}

func (f *configFile) place(node ast.Node) string {
	return fmt.Sprintf("%s:%d", f.path, node.GetToken().Position.Line)
}

// unknownKey says where a key belongs, or which one was meant.
func unknownKey(prefix, key string, byPath map[string]setting) string {
	for _, s := range removedSettings() {
		if s.key() == key {
			return key + ": " + s.removal()
		}
	}
	if _, ok := byPath[limitsKey+"."+key]; ok {
		return fmt.Sprintf("%s belongs below %q", key, limitsKey+":")
	}
	if _, ok := byPath[key]; ok {
		return fmt.Sprintf("%s does not belong below %q", key, limitsKey+":")
	}
	var names []string
	for path := range byPath {
		if name, ok := strings.CutPrefix(path, prefix); ok && !strings.Contains(name, ".") {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return fmt.Sprintf("unknown setting %q%s", key, usage.DidYouMean(key, append(names, limitsKey)))
}
