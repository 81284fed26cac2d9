package broker

import "github.com/pushd/pushd/broker/internal/matching"

// PatternCost returns an upper bound of the bytes that a subscription's pattern takes in the node's index of subscribers.
func PatternCost(pattern string) int { return matching.Cost(pattern) }
