//go:build ci

// Package clients tests browsers, the console, the SDKs and the example applications against real nodes.
package clients

import (
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
