package pusher

import (
	"fmt"
	"log/slog"
	"path"
	"slices"
	"sync/atomic"

	"github.com/pushd/pushd/protocol/wire"
)

// App has the credentials and options of one application. It must be the same on all nodes.
type App struct {
	ID          string // one segment of a topic
	Key, Secret string

	Disabled          bool
	Ephemeral         bool     // triggered events are stored only on cache channels
	NoClientEvents    bool     // clients may not send events
	SubscriptionCount bool     // subscribers are told how many they are
	MaxConnections    int      // per node; 0 means no limit
	Origins           []string // such as https://*.example.com, in lower case; empty allows all
}

// Format prints the app without its secret.
func (a App) Format(f fmt.State, verb rune) {
	type fields App
	a.Secret = "xxxxx"
	_, _ = fmt.Fprintf(f, fmt.FormatString(f, verb), fields(a))
}

// LogValue logs the app by its ID.
func (a App) LogValue() slog.Value { return slog.StringValue(a.ID) }

// allowsOrigin accepts clients without an Origin header, which are not browsers.
func (a *App) allowsOrigin(origin string) bool {
	return origin == "" || len(a.Origins) == 0 || slices.ContainsFunc(a.Origins, func(allowed string) bool {
		matches, _ := path.Match(allowed, origin) // an IPv6 address is no valid pattern, but equal
		return matches || allowed == origin || allowed == "*"
	})
}

// verdict returns why a connection that was accepted under a must close under next, which
// is nil if the app was removed. The code is 0 if it can stay.
func (a *App) verdict(next *App) (code wire.CloseCode, reason string) {
	switch {
	case next == nil || next.Key != a.Key:
		return codeUnknownApp, "the app key was removed"
	case next.Disabled:
		return codeDisabled, "the app is disabled"
	case next.Secret != a.Secret || next.SubscriptionCount != a.SubscriptionCount || !slices.Equal(next.Origins, a.Origins):
		return codeReconnect, "the app's settings have changed; reconnect"
	}
	return 0, ""
}

// app is the state of an application on this node. It survives changes of the settings.
type app struct {
	service   *Service
	id        string
	settings  atomic.Pointer[App]
	removed   atomic.Bool
	registry  registry
	retention defaultRetention

	triggered, clientEvents, errors atomic.Uint64
}

// current returns the settings, nil if the app was removed.
func (a *app) current() *App {
	if a.removed.Load() {
		return nil
	}
	return a.settings.Load()
}

// Stats are the figures of one app. The last three count from the start of the node.
type Stats struct {
	Connections   uint64 `json:"connections"`
	Subscriptions uint64 `json:"subscriptions"`
	Triggered     uint64 `json:"triggered"` // events, once per channel
	ClientEvents  uint64 `json:"client_events"`
	Errors        uint64 `json:"errors"` // rejected requests, connections and messages
}

func (a *app) stats() Stats {
	connections, subscriptions := a.registry.size()
	return Stats{uint64(connections), uint64(subscriptions), a.triggered.Load(), a.clientEvents.Load(), a.errors.Load()}
}

func (s Stats) plus(o Stats) Stats {
	return Stats{s.Connections + o.Connections, s.Subscriptions + o.Subscriptions, s.Triggered + o.Triggered, s.ClientEvents + o.ClientEvents, s.Errors + o.Errors}
}
