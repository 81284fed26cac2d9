package catalog_test

import (
	"fmt"
	"testing"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
)

func TestAPolicyChangeDoesNotRebuildTheTrie(t *testing.T) {
	m, changes := catalog.NewStateMachine(), 0
	change := func() {
		changes++
		m.Apply(0, catalog.PutPolicy{Policy: protocol.Policy{Pattern: fmt.Sprintf("tenant.%d.**", changes)}}.Encode())
		m.Current().Rule("tenant.1.orders")
	}
	few := testing.AllocsPerRun(10, change)
	for changes < 500 {
		change()
	}
	if many := testing.AllocsPerRun(10, change); many > 2*few {
		t.Errorf("got %v allocations with 500 policies and %v with 10, want at most twice as many", many, few)
	}
}
