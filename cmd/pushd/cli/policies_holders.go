package cli

import (
	"context"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

// holdsEvents reports whether a consumer's topic or pattern keeps its unfinished events.
func holdsEvents(selector string) bool { return !strings.HasPrefix(selector, "*") }

// warnWithoutHolder warns of a policy that rejects, but whose topics no consumer holds. It says nothing if it cannot
// list the consumers, which takes another permission.
func warnWithoutHolder(c *cli.Context, cl *client.Client, policy protocol.Policy) {
	if policy.WhenFull != protocol.WhenFullReject {
		return
	}
	ctx, cancel := context.WithTimeout(c.Context, maxLookTime)
	defer cancel()
	if held, err := hasHolder(ctx, cl, policy.Pattern); err == nil && !held {
		warnf(c, "no consumer holds the topics of %s, so they drop their oldest events instead of rejecting publishes; add one with 'pushctl consumers add', and begin its pattern with a name", policy.Pattern)
	}
}

// hasHolder reports whether a consumer holds any topic of a pattern.
func hasHolder(ctx context.Context, cl *client.Client, pattern string) (bool, error) {
	const pageSize = 100
	holds := func(selector string) bool {
		return holdsEvents(selector) && protocol.WebhookQuery{Topic: pattern}.Match("", []string{selector})
	}
	for after := ""; ; {
		page, err := cl.Admin().Consumers(ctx, after, pageSize)
		if slices.ContainsFunc(page.Consumers, func(v protocol.Consumer) bool { return slices.ContainsFunc(v.Topics, holds) }) {
			return true, nil
		}
		if after = page.Next; err != nil || after == "" {
			return false, err
		}
	}
}
