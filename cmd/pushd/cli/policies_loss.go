package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

const maxNamedPolicies = 5 // in one message

// previewPolicies asks the server what some changes would delete.
func previewPolicies(ctx context.Context, cl *client.Client, changes protocol.PolicyChanges) (protocol.PolicyPreview, loss) {
	v, err := cl.Admin().PreviewPolicies(ctx, changes)
	if protocol.CodeOf(err) == protocol.NoSuchRoute {
		err = fmt.Errorf("the server runs an earlier release, which counts nothing and resets every omitted limit; upgrade it (%w)", err)
	}
	return v, loss{Events: v.Events, Topics: v.Topics, Estimated: v.Estimated, Unfinished: v.Unfinished, From: v.From, first: v.FirstTopic, err: err}
}

// previewPolicy previews a change of one pattern. With --force, a count that fails or takes long does not stop the change,
// which may be the remedy for what makes it fail.
func previewPolicy(c *cli.Context, cl *client.Client, pattern string, change protocol.PolicyChanges) (protocol.PolicyPreview, loss, error) {
	ctx, forced := c.Context, c.Bool("force") && !c.Bool("dry-run")
	if forced {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, maxCountTime)
		defer cancel()
	}
	preview, lost := previewPolicies(ctx, cl, change)
	if lost.Unfinished > 0 {
		found, _ := findHolders(c.Context, cl, pattern) // the change does not need the permissions for that
		lost.behind = found.behind(pattern)
	}
	switch protocol.CodeOf(lost.err) {
	case protocol.BadRequest, protocol.BadTopic, protocol.Unauthorized, protocol.Forbidden, protocol.Conflict, protocol.NoSuchPolicy:
		return preview, lost, lost.err // the change itself would get it
	}
	if lost.err != nil && !forced {
		return preview, lost, fmt.Errorf("nothing was changed, because the events that this deletes could not be counted; --force continues without a count: %w", lost.err)
	}
	return preview, lost, nil
}

func describeSources(from []protocol.PolicyEvents) string {
	var names []string
	for _, source := range from[:min(len(from), maxNamedPolicies)] {
		name := "the defaults"
		if source.Pattern != "" {
			name = "the policy for " + source.Pattern
		}
		if len(from) > 1 {
			name += fmt.Sprintf(" (%d)", source.Events)
		}
		names = append(names, name)
	}
	if len(from) > len(names) {
		names = append(names, "other policies")
	}
	return strings.Join(names, ", ")
}
