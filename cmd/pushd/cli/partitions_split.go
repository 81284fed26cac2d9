package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

const (
	splitPoll   = 500 * time.Millisecond // between status requests, each of which queries every node
	splitOutage = time.Minute            // without a status, after which the command stops waiting
)

func splitCommand() *cli.Command {
	return &cli.Command{
		Name: "split", Usage: "add partitions and spread them over all storage nodes; cannot be undone",
		Flags: append(clientFlags(),
			&cli.IntFlag{Name: "to", Usage: "split into `N` partitions: the current count times a power of two, at most 64"},
			&cli.BoolFlag{Name: "dry-run", Usage: "check the preconditions and show the plan, but change nothing"},
			&cli.BoolFlag{Name: "no-wait", Usage: "exit once the split has started"},
			&cli.DurationFlag{Name: "timeout", Usage: "exit with code 7 after this `TIME`; the split continues"},
		),
		Action: withClient(0, splitPartitions),
	}
}

func splitPartitions(c *cli.Context, cl *client.Client, p *printer) error {
	if !c.IsSet("to") {
		return usage.New("missing --to: the new partition count, such as --to 6", usage.HelpFor(c))
	}
	ctx, cancel := withTimeout(c)
	defer cancel()
	result, err := cl.Admin().Split(ctx, protocol.SplitRequest{Partitions: c.Int("to"), DryRun: c.Bool("dry-run")})
	if err != nil {
		return err
	}
	if result.Warning != "" {
		_, _ = fmt.Fprintln(c.App.ErrWriter, "pushctl: warning: "+result.Warning)
	}
	if result.DryRun || c.Bool("no-wait") {
		return showSplitPlan(p, result)
	}
	_, _ = fmt.Fprintln(c.App.ErrWriter, result.Detail)
	if err := awaitSplit(ctx, cl.Admin().Cluster, result.Partitions, c.App.ErrWriter); err != nil {
		return fmt.Errorf("%w; the split continues, and 'pushctl cluster status' shows its progress", err)
	}
	result.Splitting, result.Detail = false, fmt.Sprintf("done: the cluster has %d partitions", result.Partitions)
	return p.show(result, result.Detail)
}

func showSplitPlan(p *printer, result protocol.SplitResult) error {
	if err := p.show(result, result.Detail); err != nil || p.format != "table" || len(result.Nodes) == 0 {
		return err
	}
	mib := func(bytes int64) string { return fmt.Sprintf("%.0f MiB", float64(bytes)/(1<<20)) }
	return list(p, result, result.Nodes, []string{"NODE", "LEADS", "REPLICAS", "STORES", "NEEDS FREE", "HAS FREE"}, func(n protocol.SplitNode) []string {
		return []string{n.Name, fmt.Sprint(n.Leads), fmt.Sprint(n.Replicas), mib(n.StoredBytes), mib(n.NeededBytes), mib(n.FreeBytes)}
	})
}

// awaitSplit prints each change of progress until the partitions exist and are spread. It outlasts a node's restart.
func awaitSplit(ctx context.Context, status func(context.Context) (protocol.ClusterStatus, error), partitions int, out io.Writer) error {
	began := time.Now()
	for shown, heard := "", began; ; {
		s, err := status(ctx)
		if err == nil {
			heard = time.Now()
		}
		switch {
		case time.Since(heard) > splitOutage:
			return err
		case len(s.Partitions) >= partitions && !s.Splitting && !s.Spreading:
			return nil
		case s.SplitProgress != "" && s.SplitProgress != shown:
			shown = s.SplitProgress
			_, _ = fmt.Fprintf(out, "%6v  %s\n", time.Since(began).Round(time.Second), shown)
		}
		select {
		case <-time.After(splitPoll):
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return errTimedOut
			}
			return ctx.Err()
		}
	}
}
