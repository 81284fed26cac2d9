package broker

import (
	"github.com/pushd/pushd/internal/internode"
	"github.com/pushd/pushd/protocol"
)

// has reports whether all nodes support a feature. The option for a group of features overrides [Options.Protocol].
func (o *Options) has(f internode.Feature) bool {
	var override func() bool
	switch f {
	case internode.GeneratedIDs:
		override = o.MakesIDs
	case internode.WideCursors:
		override = o.WideCursors
	case internode.LoggedPolicies:
		override = o.LogsPolicies
	case internode.ExtendedEvents, internode.Filters, internode.BackwardPages, internode.StateFlags:
		override = o.Applications
	}
	if override != nil {
		return override()
	}
	return internode.Level(o.Protocol).Has(f)
}

// require returns [protocol.UpgradePending] for an action while some node lacks its feature.
func (o *Options) require(f internode.Feature, action string) error {
	if o.has(f) {
		return nil
	}
	return protocol.UpgradePending.Errorf("%s requires every node of the cluster to be upgraded; finish the upgrade and retry", action)
}
