//go:build ci

// Package guide runs the code in the guide and the README.
package guide

import (
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
