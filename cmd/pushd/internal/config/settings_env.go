package config

import (
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol/input"
)

var (
	ownReference     = regexp.MustCompile(`\$\{\w+(:-[^}]*)?\}`)
	foreignReference = regexp.MustCompile(`\$[({]|\{\{|%[A-Za-z_]{3,}%`)
	// Kubernetes sets these for every Service whose name starts with pushd.
	serviceVariable = regexp.MustCompile(`_SERVICE_|_PORT$|_PORT_\d`)
	securityPrefix  = regexp.MustCompile(`^(AUTH|JWT|JWKS|TLS|INSECURE|MAX|LIMITS)_`)
)

// expansion substitutes environment variables in values, and records their names.
type expansion struct{ used []string }

// expand replaces ${NAME} and ${NAME:-default}, and in a path also $NAME and a leading ~.
// What it cannot replace stays as it is, and problem says why.
func (e *expansion) expand(text string, path bool) (value, problem string) {
	if foreignReference.MatchString(ownReference.ReplaceAllString(text, "")) {
		problem = "the value has a placeholder that is not expanded; write a variable as ${NAME}"
	}
	value, names, unset := input.Expand(text, path)
	if e.used = append(e.used, names...); len(unset) > 0 {
		problem = "the environment variable " + unset[0] + " is not set"
	}
	if !path || !strings.HasPrefix(value, "~") {
		return value, problem
	}
	if home, err := os.UserHomeDir(); err == nil && (value == "~" || value[1] == '/') {
		return home + value[1:], problem
	}
	return value, "~ is expanded only as ~/ and with HOME set; use an absolute path"
}

// LocalPath expands a path as settings do, unless a file has exactly that name.
func LocalPath(path string) string {
	if !Exists(path) {
		path, _ = new(expansion).expand(input.Trim(path), true) // opening it reports the problem
	}
	return path
}

// checkVariables warns about unknown PUSHD_ variables that resemble a setting. Others,
// such as PUSHD_VERSION, may belong to the operator's own scripts.
func (c *Node) checkVariables(environ []string) {
	known := []string{"CONFIG", "SERVER", "TOKEN", "CA_FILE"}
	for _, s := range settings() {
		known = append(known, strings.ToUpper(s.key()))
	}
	for _, entry := range environ {
		variable, value, _ := strings.Cut(entry, "=")
		name, ours := strings.CutPrefix(strings.ToUpper(input.Trim(variable)), "PUSHD_")
		exact := variable == "PUSHD_"+name && slices.Contains(known, name)
		if !ours || exact || value == "" || serviceVariable.MatchString(variable) || slices.Contains(c.expansion.used, variable) {
			continue
		}
		if meant := meantVariable(name, known); meant != "" {
			c.warn("unknown environment variable %+q; did you mean PUSHD_%s?", variable, meant)
		} else if securityPrefix.MatchString(name) {
			c.warn("unknown environment variable %+q; unset it, or see pushctl config docs for all variables", variable)
		}
	}
}

func meantVariable(name string, known []string) string {
	name = strings.TrimPrefix(name, "LIMITS_")
	for _, candidate := range []string{name, name + "_FILE", name + "_DIR", "AUTH_" + name, "AUTH_" + name + "_FILE", strings.TrimSuffix(name, "_FILE")} {
		if slices.Contains(known, candidate) && candidate != "TOKEN" {
			return candidate
		}
	}
	if securityPrefix.MatchString(name) && strings.Contains(name, "SECRET") {
		return "AUTH_HS256_KEY_FILE"
	}
	return usage.Nearest(name, known)
}
