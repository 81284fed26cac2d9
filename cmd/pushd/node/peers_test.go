package node

import (
	"testing"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/cmd/pushd/internal/control"
	"github.com/pushd/pushd/protocol/internode"
)

func TestEveryQuestionOfOtherNodesIsAnswered(t *testing.T) {
	answers := (&Node{control: new(control.Controller)}).answers()
	const retired = 211
	for method := internode.Report; method <= internode.CatalogEnd; method++ {
		if answers[method] == nil && method != retired {
			t.Errorf("nobody answers method %d", method)
		}
	}
	for _, method := range broker.Methods() {
		if answers[method] == nil {
			t.Errorf("nobody answers the broker's method %d", method)
		}
	}
}
