package input

import (
	"cmp"
	"os"
	"regexp"
	"strings"
)

var reference = regexp.MustCompile(`\$\{(\w+)(:-[^}]*)?\}|\$([A-Za-z_]\w*)`)

// Expand replaces ${NAME} and ${NAME:-default} with environment variables, and $NAME if it is
// the whole text or if bare is set. A reference to an unset or empty variable stays as it is.
// Expand returns the names of all references, and of those that stay.
func Expand(text string, bare bool) (value string, names, unset []string) {
	value = reference.ReplaceAllStringFunc(text, func(match string) string {
		parts := reference.FindStringSubmatch(match)
		if parts[3] != "" && !bare && match != text {
			return match
		}
		name := cmp.Or(parts[1], parts[3])
		names = append(names, name)
		if found := Trim(os.Getenv(name)); found != "" || parts[2] != "" {
			return cmp.Or(found, strings.TrimPrefix(parts[2], ":-"))
		}
		unset = append(unset, name)
		return match
	})
	return value, names, unset
}
