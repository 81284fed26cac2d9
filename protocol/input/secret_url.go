package input

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

var (
	// passwordField finds the password of a URL, or of a connection string such as host=h password=p.
	passwordField = regexp.MustCompile(`^(?:[^@]*?://)?(?:\$\{[^}]*\}|[^:/@=])*:(\$\{[^}]*\}|[^@]+)@|` +
		`[?&]password=([^&\s"']+)|(?:^|\s)password *= *(?:'([^']*)'|(\S+))`)

	isShortName = regexp.MustCompile(`^(?:[A-Z]{1,2}|pwd?|pass)\d?$`).MatchString
	isWebURL    = regexp.MustCompile(`^(?i:https?://|socks5h?://|[^:/@=\s]*:[^/\s])`).MatchString
	isEncoded   = regexp.MustCompile(`^(?:[\w.~!$&'()*+,;=:@-]|%[[:xdigit:]]{2})*$`).MatchString
	punctuation = regexp.MustCompile(`[[:punct:][:space:]]`)
)

// ParseSecretURL reads a URL or connection string that may contain a password. It expands references
// as [ParseStoredSecret] does, and rejects placeholders. A weak password is valid, because another
// server has chosen it.
//
// A variable that is the whole password, as ${NAME} or $NAME, is escaped as its place requires. In an
// HTTP or proxy URL, a value that is valid there counts as escaped already.
func ParseSecretURL(text string) (Secret, error) {
	text, err := expandPassword(Trim(text))
	if err != nil {
		return Secret{}, err
	}
	value, _, unset := Expand(text, false)
	if i := slices.IndexFunc(unset, isName); i >= 0 {
		return Secret{}, unsetError(unset[i])
	}
	if err := checkPlaceholder(value); err != nil {
		return Secret{}, err
	}
	if err := checkOneLine(value); err != nil {
		return Secret{}, err
	}
	return newSecret(value), nil
}

func checkOneLine(value string) error {
	if strings.ContainsFunc(value, func(r rune) bool { return unicode.IsControl(r) && r != '\t' }) {
		return errors.New("the value must be one line")
	}
	return nil
}

// expandPassword replaces a password that is one reference with the escaped value.
func expandPassword(text string) (string, error) {
	at := passwordField.FindStringSubmatchIndex(text)
	if at == nil {
		return text, nil
	}
	from, to := max(at[2], at[4], at[6], at[8]), max(at[3], at[5], at[7], at[9])
	password := text[from:to]
	value, names, unset := Expand(password, false)
	switch {
	case len(names) != 1 || reference.FindString(password) != password:
		if refersToName(password) {
			return text, nil
		}
		return text, checkPlaceholder(password)
	case len(unset) > 0 && (refersToName(password) || isShortName(unset[0])):
		return "", fmt.Errorf("the password refers to the environment variable %s, which is not set; write a literal $ as %%24 in a URL", unset[0])
	case len(unset) > 0: // a password that starts with $
		return text, nil
	case innerPlaceholder.MatchString(value):
		return "", checkPlaceholder(value)
	}
	escaped := strings.ReplaceAll(url.QueryEscape(value), "+", "%20")
	if isKeyword := max(at[6], at[8]) >= 0; isKeyword {
		escaped = punctuation.ReplaceAllString(value, `\$0`)
	} else if isWebURL(text) && isEncoded(value) {
		escaped = value
	}
	return text[:from] + escaped + text[to:], checkOneLine(value)
}
