package cli

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/input"
)

func eraseCommand() *cli.Command {
	return &cli.Command{
		Name: "erase", Usage: "erase the content of stored events permanently", ArgsUsage: "TOPIC OFFSET…",
		Description: "Replaces up to 1000 events by placeholders of type pushd.erased: all of them, or none. It needs the permission erase, or admin on $topics.\n" +
			"Their dead letters and Web Push retries are erased too.",
		Flags: append(clientFlags(), &cli.Uint64Flag{
			Name: "epoch", Usage: "fail unless the topic has epoch `N`; required without hist on the topic or admin on $topics", DefaultText: "the current one",
		}),
		Action: withClient(math.MaxInt, runErase),
	}
}

func runErase(c *cli.Context, cl *client.Client, _ *printer) error {
	offsets, err := offsetsToErase(c)
	if err != nil {
		return err
	}
	topic, epoch := c.Args().First(), c.Uint64("epoch")
	if !c.IsSet("epoch") {
		epoch, err = currentEpoch(c.Context, cl, topic)
		if err != nil {
			return err
		}
	}
	err = cl.Erase(c.Context, topic, epoch, offsets...)
	if err != nil {
		return err
	}
	_, _ = fmt.Fprintf(c.App.ErrWriter, "erased %s of %s\n", counted(uint64(len(offsets)), "event"), topic)
	return nil
}

// offsetsToErase returns the distinct offsets that follow the topic.
func offsetsToErase(c *cli.Context) ([]uint64, error) {
	if c.NArg() < 2 {
		return nil, usage.New("name a topic and the offsets to erase", usage.HelpFor(c))
	}
	var offsets []uint64
	for _, text := range c.Args().Tail() {
		offset, err := strconv.ParseUint(input.Trim(text), 10, 64)
		if err != nil || offset == 0 {
			return nil, usage.New(fmt.Sprintf("nothing was erased: %s is not an offset, which is a number from 1", protocol.Quote(text)), usage.HelpFor(c))
		}
		offsets = append(offsets, offset)
	}
	slices.Sort(offsets)
	return slices.Compact(offsets), nil
}

// currentEpoch needs either admin on $topics or hist on the topic.
func currentEpoch(ctx context.Context, cl *client.Client, topic string) (uint64, error) {
	err := protocol.CheckTopic(topic)
	if err != nil {
		return 0, err
	}
	info, err := cl.Admin().Topic(ctx, topic)
	if protocol.CodeOf(err) != protocol.Forbidden {
		return info.Epoch, err
	}
	page, err := cl.Read(ctx, client.ReadOptions{Topics: []string{topic}, Before: "latest", Limit: 1})
	switch {
	case protocol.CodeOf(err) == protocol.Forbidden:
		return 0, protocol.Forbidden.Errorf("nothing was erased: looking up the epoch of %s needs the permission hist; grant that, or pass --epoch", protocol.Quote(topic))
	case err != nil:
		return 0, fmt.Errorf("look up the topic's epoch, since --epoch is not given: %w", err)
	case page.Epoch == 0:
		return 0, protocol.NoSuchTopic.Errorf("there is no topic %s", protocol.Quote(topic))
	}
	return page.Epoch, nil
}
