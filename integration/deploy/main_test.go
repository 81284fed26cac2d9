//go:build ci

// Package deploy tests systemd units, containers, proxies and each installation method.
package deploy

import (
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
