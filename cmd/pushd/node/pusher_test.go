package node

import (
	"testing"

	"github.com/pushd/pushd/edge/pusher"
)

func TestAPusherAppAloneClosesTheNativeAPI(t *testing.T) {
	for _, c := range []struct {
		addr                  string
		insecure, dev, closed bool
	}{
		{addr: "0.0.0.0:7340", closed: true},
		{addr: "0.0.0.0:7340", insecure: true},
		{addr: "0.0.0.0:7340", dev: true, closed: true},
		{addr: "127.0.0.1:7340", closed: true},
		{addr: "127.0.0.1:7340", insecure: true},
		{addr: "127.0.0.1:7340", dev: true},
	} {
		cfg := Config{ClientAddr: c.addr, InsecureNoAuth: c.insecure, dev: c.dev, PusherApps: []pusher.App{DemoApp()}}.withDefaults()
		if err := cfg.Check(); err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
		if a, err := cfg.clientAuth(); err != nil || (a != nil) != c.closed {
			t.Errorf("%+v: got authentication %v, %v", c, a != nil, err)
		}
	}
}

func TestAReloadAddsNoPusherAppBesideAnOpenAPI(t *testing.T) {
	fresh := &Config{PusherApps: []pusher.App{DemoApp()}}
	for started, accepted := range map[*Config]bool{{}: false, {InsecureNoAuth: true}: true, {AuthKeysFile: "keys"}: true, fresh: true} {
		if err := started.CheckReload(fresh); (err == nil) != accepted {
			t.Errorf("%+v: got %v, want accepted to be %v", *started, err, accepted)
		}
	}
}
