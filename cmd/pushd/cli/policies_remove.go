package cli

import (
	"cmp"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

func removePolicy(c *cli.Context, cl *client.Client, p *printer, pattern string) error {
	preview, lost, err := previewPolicy(c, cl, pattern, protocol.PolicyChanges{Delete: []string{pattern}})
	if err != nil {
		return err
	}
	if err := announce(c, "Remove the policy?", lost.risk()); err != nil {
		return err
	}
	if c.Bool("dry-run") {
		return lost.preview(p)
	}
	if err := cl.Admin().DeletePolicy(c.Context, pattern); err != nil {
		return err
	}
	lost.report(c)
	if preview.InForce != nil {
		_, _ = fmt.Fprintln(c.App.ErrWriter, "limits in force:", describeLimits(*preview.InForce))
	}
	return nil
}

func describeLimits(p protocol.Policy) string {
	cells := policyCells(p)
	if p.WhenFull == protocol.WhenFullReject {
		cells[3] += ", reject when full"
	}
	return fmt.Sprintf("max age %s, max events %s, max bytes %s (%s)", cells[1], cells[2], cells[3], cmp.Or(p.Pattern, "defaults"))
}
