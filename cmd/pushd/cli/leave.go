package cli

import (
	"errors"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

func leaveCommand() *cli.Command {
	return &cli.Command{
		Name: "leave", Usage: "move this node's replicas to other nodes, leave the cluster permanently, and stop",
		Description: "Waits until the node exits. Its data directory cannot be reused.",
		Flags:       append(clientFlags(), &cli.DurationFlag{Name: "timeout", Value: 10 * time.Minute, Usage: "stop waiting after this `TIME`; the node continues to leave"}),
		Action:      withClient(0, leave),
	}
}

// leave asks the node, and waits for it not to answer any more.
func leave(c *cli.Context, cl *client.Client, p *printer) error {
	ctx, cancel := withTimeout(c)
	defer cancel()
	changed, err := cl.Admin().ChangeCluster(ctx, protocol.ClusterChange{Kind: protocol.LeaveCluster})
	if err != nil {
		return err
	}
	_, _ = fmt.Fprintln(c.App.ErrWriter, changed.Detail)
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for left := false; !left; {
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: the node is still transferring its replicas; see pushctl cluster status", errTimedOut)
		case <-tick.C:
		}
		_, err := cl.Admin().Cluster(ctx)
		left = errors.Is(err, client.ErrUnreachable) && ctx.Err() == nil
	}
	if p.format != "table" {
		return p.json(map[string]bool{"left": true})
	}
	_, _ = fmt.Fprintln(c.App.ErrWriter, "the node has left and exited")
	return nil
}
