package config

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"
)

// The YAML library has no limits. It needs hundreds of bytes per token, stores the path of every
// node, and takes quadratic time in the keys of a mapping and in documents.
const (
	maxConfigBytes    = 1 << 20
	MaxAppsFileBytes  = 8 << 20
	bytesPerYAMLToken = 16 // a file's limit in bytes, divided by this, is its limit in tokens
	maxYAMLDepth      = 32
	maxYAMLPathBytes  = 256 // of the keys that lead to a value
	maxYAMLKeys       = 1000
	maxYAMLDocuments  = 20_000   // markers: --- and ...
	maxAliasBytes     = 16 << 20 // that all aliases of a file stand for
)

var errYAMLLimit = errors.New("the file is too large")

// parseYAML is the only way to parse YAML. maxBytes is the limit with which the text was read.
// An error is [errYAMLLimit] or a syntax error of the library.
func parseYAML(text []byte, maxBytes int) (*ast.File, error) {
	limit := maxBytes / bytesPerYAMLToken
	var tokens token.Tokens
	count := estimateTokens(text)
	if count <= limit {
		tokens = lexer.Tokenize(string(text))
	}
	if max(count, len(tokens)) > limit {
		return nil, fmt.Errorf("%w: it has more than %d keys, values and punctuation marks", errYAMLLimit, limit)
	}
	nesting := yamlNesting{levels: []yamlLevel{{}}}
	for _, t := range tokens {
		if problem := nesting.next(t); problem != "" {
			return nil, fmt.Errorf("%w: line %d has %s", errYAMLLimit, t.Position.Line, problem)
		}
	}
	return parser.Parse(tokens, 0)
}

// estimateTokens counts indicators and the texts between them, since the lexer cannot stop early.
// Adjacent quoted strings need no indicator, so the result may be as low as half the true number.
func estimateTokens(text []byte) (count int) {
	inText := false
	for i, b := range text {
		switch {
		case strings.IndexByte(",:[]{}&*!?#|>%<", b) >= 0, (b == '-' || b == '.') && !inText, b == '-' && i > 0 && text[i-1] == ' ':
			count, inText = count+1, false
		case b == '\n':
			inText = false
		case b != ' ' && b != '\t' && !inText:
			count, inText = count+1, true
		}
	}
	return max(count, (bytes.Count(text, []byte(`"`))+bytes.Count(text, []byte(`'`)))/2)
}

// yamlNesting follows the structure that the parser will build from a stream of tokens.
type yamlNesting struct {
	levels           []yamlLevel // the first is the document
	flows, documents int
	line, column     int // where the current key would begin; line 0 after an indicator
	keyBytes         int
}

type yamlLevel struct {
	indent          int // twice the column; plus 1 for a list, which may stand in its key's column
	pathBytes, keys int
	flow            bool // opened by a bracket
}

// next returns the limit that a token exceeds, or "".
func (n *yamlNesting) next(t *token.Token) (problem string) {
	if t.Position.Line != n.line {
		n.line, n.column = t.Position.Line, t.Position.Column
	}
	switch t.Type {
	case token.SequenceStartType, token.MappingStartType:
		n.flows++
		n.open(yamlLevel{flow: true})
	case token.CollectEntryType, token.SequenceEndType, token.MappingEndType:
		for n.flows > 0 && !n.top().flow {
			n.close()
		}
		if n.flows > 0 && t.Type != token.CollectEntryType {
			n.flows--
			n.close()
		}
	case token.SequenceEntryType:
		n.openEntry(yamlLevel{indent: 2*t.Position.Column + 1})
	case token.MappingKeyType, token.MappingValueType:
		n.openEntry(yamlLevel{indent: 2 * n.column, pathBytes: n.keyBytes, keys: 1})
	case token.TagType, token.AnchorType, token.AliasType:
		n.open(yamlLevel{indent: math.MaxInt})
	case token.DocumentHeaderType, token.DocumentEndType:
		n.levels, n.flows, n.documents = n.levels[:1], 0, n.documents+1
	case token.CommentType:
	default:
		n.keyBytes = len(t.Value)
	}
	switch {
	case len(n.levels) > maxYAMLDepth+1:
		return fmt.Sprintf("more than %d levels of nesting", maxYAMLDepth)
	case n.top().pathBytes > maxYAMLPathBytes:
		return fmt.Sprintf("keys of more than %d bytes", maxYAMLPathBytes)
	case n.top().keys > maxYAMLKeys:
		return fmt.Sprintf("a mapping with more than %d keys", maxYAMLKeys)
	case n.documents > maxYAMLDocuments:
		return fmt.Sprintf("more than %d document markers before it", maxYAMLDocuments)
	}
	return ""
}

// openEntry begins an entry of a list or mapping. Outside brackets, it ends those that are indented as far.
func (n *yamlNesting) openEntry(entry yamlLevel) {
	for n.flows == 0 && len(n.levels) > 1 && n.top().indent >= entry.indent {
		if n.top().indent == entry.indent {
			entry.keys += n.top().keys
		}
		n.close()
	}
	n.line, n.keyBytes = 0, 0
	n.open(entry)
}

func (n *yamlNesting) open(level yamlLevel) {
	level.pathBytes += n.top().pathBytes
	n.levels = append(n.levels, level)
}

func (n *yamlNesting) close()         { n.levels = n.levels[:len(n.levels)-1] }
func (n *yamlNesting) top() yamlLevel { return n.levels[len(n.levels)-1] }
