package config

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"github.com/pushd/pushd/cmd/pushd/node"
	"github.com/pushd/pushd/edge/pusher"
	"github.com/pushd/pushd/protocol/input"
)

const (
	MaxPusherApps      = 10_000
	maxAppSecretBytes  = 1024
	pusherAppSetting   = "pusher-app"
	pusherAppsFileName = "pusher-apps-file"
)

var (
	appID  = regexp.MustCompile(`^[A-Za-z0-9_-]{1,36}$`)
	appKey = regexp.MustCompile(`^[A-Za-z0-9_=-][A-Za-z0-9_.=-]{0,127}$`)

	specParts   = regexp.MustCompile(`^((?:\$\{[^}]*\}|[^:{])*):((?:\$\{[^}]*\}|[^:{])*):(.*)$`) // ${NAME:-default} has a colon
	anotherSpec = regexp.MustCompile(`[;|&+/][\w-]+:[\w.=-]+:.`)
)

// pusherSources are the settings that define Pusher apps. Errors about them never quote a
// value, because a misplaced one may be a secret.
type pusherSources struct {
	specs []string // ID:KEY:SECRET
	file  string
}

// loadPusherApps sets the node's apps from both sources, and adds their warnings.
func (c *Node) loadPusherApps() error {
	apps := &appList{ids: map[string]bool{}, keys: map[string]bool{}}
	for _, spec := range c.pusher.specs {
		if err := apps.addSpec(spec); err != nil {
			return &node.ConfigError{Setting: pusherAppSetting, Reason: fmt.Sprintf("app %d: %v", len(apps.apps)+1, err)}
		}
	}
	if c.pusher.file != "" {
		if err := readAppsFile(c.pusher.file, apps); err != nil {
			return &node.ConfigError{Setting: pusherAppsFileName, Reason: err.Error()}
		}
	}
	c.appSecretFiles = apps.secretFiles
	c.PusherApps, c.Problems = apps.apps, append(c.Problems, apps.warnings...)
	return nil
}

// appList has valid apps with distinct IDs and keys.
type appList struct {
	apps      []pusher.App
	ids, keys map[string]bool
	warnings  []string

	secretFiles []string // that the file of apps names
}

// addSpec adds ID:KEY:SECRET, or the apps of a variable that stands for whole specs.
func (l *appList) addSpec(spec string) error {
	if parts := specParts.FindStringSubmatch(spec); parts != nil {
		id, _, _ := input.Expand(parts[1], false)
		key, _, _ := input.Expand(parts[2], false)
		return l.addParts(id, key, parts[3], input.ParseSecret)
	}
	expanded, _, unset := input.Expand(spec, false)
	if len(unset) > 0 {
		return errors.New("it refers to an environment variable that is not set")
	}
	for _, spec := range input.List(strings.Fields(expanded)...) {
		parts := strings.SplitN(spec, ":", 3)
		if len(parts) < 3 {
			return errors.New("want ID:KEY:SECRET, without a placeholder such as {{ name }}; a secret with commas or spaces belongs in --" + pusherAppsFileName)
		}
		if err := l.addParts(parts[0], parts[1], parts[2], input.ParseStoredSecret); err != nil {
			return err
		}
	}
	return nil
}

func (l *appList) addParts(id, key, text string, parse func(string) (input.Secret, error)) error {
	secret, err := parse(text)
	if err != nil {
		return err
	}
	if anotherSpec.MatchString(secret.Reveal()) {
		l.warnings = append(l.warnings, fmt.Sprintf("Pusher app %d: the secret seems to contain another app; separate apps with commas, or repeat the flag", len(l.apps)+1))
	}
	return l.add(pusher.App{ID: id, Key: key}, secret)
}

// add takes the secret separately, so that only the reader of secrets can supply it.
func (l *appList) add(a pusher.App, secret input.Secret) error {
	a.Secret = secret.Reveal()
	switch kind, public := secret.Kind(); {
	case !appID.MatchString(a.ID):
		return errors.New("the ID must be 1 to 36 of A-Z a-z 0-9 _ -")
	case !appKey.MatchString(a.Key):
		return errors.New("the key must be 1 to 128 of A-Z a-z 0-9 _ - = . and not start with a dot")
	case a.Secret == "":
		return errors.New("the secret is missing")
	case public:
		return fmt.Errorf("the secret is %s, which others know; pushctl keygen generates a secret", kind)
	case len(a.Secret) > maxAppSecretBytes || strings.ContainsFunc(a.Secret, unicode.IsControl):
		return fmt.Errorf("the secret must be one line of at most %d bytes", maxAppSecretBytes)
	case l.ids[a.ID]:
		return fmt.Errorf("duplicate ID %s: each app is defined once", a.ID)
	case l.keys[a.Key]:
		return errors.New("duplicate key: each app needs its own")
	case len(l.apps) == MaxPusherApps:
		return fmt.Errorf("at most %d apps are allowed", MaxPusherApps)
	}
	if warning := secret.Warning(); warning != "" {
		l.warnings = append(l.warnings, fmt.Sprintf("Pusher app %s: the secret %s", a.ID, warning))
	}
	l.apps, l.ids[a.ID], l.keys[a.Key] = append(l.apps, a), true, true
	return nil
}

// redacted returns the specs without their secrets.
func (s pusherSources) redacted() string {
	shown := make([]string, len(s.specs))
	for i, spec := range s.specs {
		expanded, _, _ := input.Expand(spec, false)
		if parts := strings.SplitN(expanded, ":", 3); len(parts) == 3 {
			shown[i] = parts[0] + ":" + parts[1] + ":"
		}
		shown[i] += "xxxxx"
	}
	return strings.Join(shown, ",")
}
