package node

import (
	"context"
	"slices"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/cmd/pushd/internal/webpush"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/retention"
)

// Preview counts what edits would delete, and fails where they would. Edits that lower no limit need no partition, so a
// limit can be raised while one is unavailable.
func (p policies) Preview(ctx context.Context, edits []retention.Edit) (preview protocol.PolicyPreview, err error) {
	c, err := p.current(ctx)
	if err != nil {
		return preview, err
	}
	slices.SortFunc(edits, func(a, b retention.Edit) int { return retention.Compare(a.Pattern, b.Pattern) })
	resolved, lowers := make([]catalog.PolicyEdit, len(edits)), false
	for i, e := range edits {
		if err := ctx.Err(); err != nil {
			return preview, err
		}
		if resolved[i], err = resolveEdit(c, e); err != nil {
			return preview, err
		}
		lowers = lowers || resolved[i].Delete || c.MayLower(resolved[i].Policy)
	}
	if lowers {
		preview, err = p.n.broker.PolicyLoss(ctx, resolved)
	}
	if len(edits) == 1 {
		preview.InForce = new(c.WithPolicyEdits(resolved).RuleOfPattern(edits[0].Pattern).InForce())
		preview.Overrides = retention.Overrides(c.Policies, edits[0].Pattern)
	}
	return preview, err
}

func resolveEdit(c *catalog.Catalog, e retention.Edit) (catalog.PolicyEdit, error) {
	if e.Kind == retention.Delete {
		if _, err := requirePolicy(c.Policies, e.Pattern); err != nil {
			return catalog.PolicyEdit{}, err
		}
		return catalog.PolicyEdit{Policy: protocol.Policy{Pattern: e.Pattern}, Delete: true}, webpush.CheckPolicyDeletion(c, e.Pattern)
	}
	policy, err := e.Resolve(c.Policies, c.Inherits())
	if err != nil {
		return catalog.PolicyEdit{}, err
	}
	return catalog.PolicyEdit{Policy: policy}, webpush.CheckPolicy(c, policy)
}
