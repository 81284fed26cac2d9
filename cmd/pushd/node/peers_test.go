package node

import (
	"testing"

	"github.com/pushd/pushd/broker"
)

func TestEveryQuestionOfOtherNodesIsAnswered(t *testing.T) {
	answers := new(Node).answers()
	for method := methodReport; method <= methodCatalogEnd; method++ {
		if answers[method] == nil {
			t.Errorf("nobody answers method %d", method)
		}
	}
	for _, method := range broker.Methods() {
		if answers[method] == nil {
			t.Errorf("nobody answers the broker's method %d", method)
		}
	}
}
