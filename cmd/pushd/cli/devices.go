package cli

import (
	"fmt"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/input"
)

func devicesCommand() *cli.Command {
	flags := func() []cli.Flag { return append(clientFlags(), staleFlag()) }
	c := listNoun("devices", "list the browsers that receive a topic's events by Web Push", flags, withClient(1, listDevices), &cli.Command{
		Name: "rm", Usage: "remove one of a topic's devices, or all", ArgsUsage: "TOPIC [ID]",
		Flags:  append(clientFlags(), &cli.BoolFlag{Name: "all", Usage: "remove all of the topic's devices, and erase their endpoints and keys"}),
		Action: withClient(2, removeDevices),
	})
	c.ArgsUsage, find(c.Subcommands, "ls").ArgsUsage = "TOPIC", "TOPIC"
	return c
}

func deviceTopic(c *cli.Context) (string, error) {
	if !c.Args().Present() {
		return "", usage.New("name the topic, such as users.ann", usage.HelpFor(c))
	}
	return c.Args().First(), protocol.CheckTopic(c.Args().First())
}

func listDevices(c *cli.Context, cl *client.Client, p *printer) error {
	topic, err := deviceTopic(c)
	if err != nil {
		return err
	}
	all, err := cl.Devices(c.Context, topic)
	if err != nil {
		return err
	}
	return list(p, all, all.Devices, []string{"ID", "SERVICE", "SUB", "CREATED"}, func(d protocol.Device) []string {
		return []string{d.ID, d.Service, input.EscapeLine(d.Sub), formatTime(d.Created)}
	})
}

// removeDevices succeeds for a device that is absent, as the API does, but says so: the topic or the id may be mistyped.
func removeDevices(c *cli.Context, cl *client.Client, _ *printer) error {
	topic, err := deviceTopic(c)
	if err != nil {
		return err
	}
	id, all := c.Args().Get(1), c.Bool("all")
	if all && c.Args().Len() > 1 || !all && id == "" {
		return usage.New(fmt.Sprintf("give either the ID of a device, from 'pushctl devices ls %s', or --all", topic), usage.HelpFor(c))
	}
	before, listErr := cl.Devices(c.Context, topic) // a damaged list can still be erased
	if all {
		err = cl.DeleteDevices(c.Context, topic)
	} else {
		err = cl.DeleteDevice(c.Context, topic, id)
	}
	switch {
	case err != nil || listErr != nil:
	case all && len(before.Devices) == 0:
		warnf(c, "topic %s had no devices", topic)
	case !all && !slices.ContainsFunc(before.Devices, func(d protocol.Device) bool { return d.ID == id }):
		warnf(c, "topic %s had no device %s", topic, protocol.Quote(id))
	}
	return err
}
