package config

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/pushd/pushd/edge/pusher"
	"github.com/pushd/pushd/protocol/input"
)

func readAppsFile(path string, apps *appList) error {
	f := &listFile{path: path, noun: "app", example: "{id: 1001, key: KEY, secret: SECRET}", limit: MaxPusherApps, lists: []string{"origins"}}
	f.fields = slices.Sorted(maps.Keys(appSetters(f, new(pusher.App), nil)))
	f.add = func(fields []listField) error {
		var app pusher.App
		var secret input.Secret
		setters := appSetters(f, &app, &secret)
		for _, field := range fields {
			if err := setters[field.name](field.value()); err != nil {
				return fieldError{field, err}
			}
		}
		return apps.add(app, secret)
	}
	err := f.read()
	apps.secretFiles = f.secretFiles
	return err
}

// appSetters returns a setter for each field of an app.
func appSetters(f *listFile, a *pusher.App, secret *input.Secret) map[string]func(string) error {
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
			return setSecret(input.ReadSecret(f.secretFile(path), input.ParseStoredSecret))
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
