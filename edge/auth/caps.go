package auth

import (
	"encoding/json"
	"fmt"
	"strings"
	"unicode"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/input"
)

// addText adds entries of the form pattern=permission,permission. Commas, semicolons and
// white space are interchangeable: each word with an equals sign starts an entry.
func (c capJSON) addText(text string) error {
	words := strings.FieldsFunc(input.Trim(text), func(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) })
	pattern := ""
	for i, word := range words {
		name := word
		if at := strings.LastIndexByte(word, '='); at >= 0 { // a topic may contain =, a permission may not
			pattern, name = word[:at], word[at+1:]
		}
		endsEntry := i+1 == len(words) || strings.Contains(words[i+1], "=")
		if pattern == "" || name == "" && endsEntry {
			return fmt.Errorf("%s must have the form pattern=permissions, such as scores.**=sub,hist", protocol.Quote(word))
		}
		if name != "" {
			c[pattern] = append(c[pattern], name)
		}
	}
	return nil
}

// capClaim decodes a token's permissions: an object, a list of pattern=permissions, the JSON
// text of either, or such entries in one string. Some identity providers can only issue strings.
type capClaim capJSON

const capClaimWanted = capWanted + `, or a list such as ["orders.*=sub,pub"]`

func (c *capClaim) UnmarshalJSON(text []byte) error {
	var inner string
	if text[0] == '"' && json.Unmarshal(text, &inner) == nil {
		if inner = strings.TrimSpace(inner); strings.IndexAny(inner, "{[") != 0 {
			return c.setEntries(inner)
		}
		text = []byte(inner)
	}
	if text[0] != '[' {
		return (*capJSON)(c).UnmarshalJSON(text)
	}
	var entries []string
	if err := json.Unmarshal(text, &entries); err != nil {
		return err
	}
	return c.setEntries(entries...)
}

func (c *capClaim) setEntries(entries ...string) error {
	*c = capClaim{}
	for _, entry := range entries {
		if err := capJSON(*c).addText(entry); err != nil {
			return &nameError{fmt.Sprintf("entry %s: %v", protocol.Quote(entry), err)}
		}
	}
	return nil
}
