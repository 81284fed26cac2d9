package cli

import (
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

func endCommand() *cli.Command {
	return &cli.Command{
		Name: "end", Usage: "end a topic: subscribers finish and later publishes fail", ArgsUsage: "TOPIC [DATA|-]",
		Description: "Stores a final event of type pushd.end, with an optional payload. The topic's events stay readable, and its pending events are canceled.",
		Flags:       append(clientFlags(), &cli.StringFlag{Name: "content-type", Value: "text/plain", Usage: "media `TYPE` of the data"}, jsonFlag()),
		Action:      withClient(2, runEnd),
	}
}

func runEnd(c *cli.Context, cl *client.Client, p *printer) (err error) {
	event := client.Event{Topic: c.Args().First(), Data: []byte(c.Args().Get(1))}
	switch piped := c.Args().Get(1) == "-"; {
	case !c.Args().Present():
		return usage.New("name the topic to end", "pushctl end --help")
	case piped && c.String("token-file") == "-":
		return usage.New("standard input cannot supply both the token and the data", "pushctl end --help")
	case piped:
		read := func() ([]byte, error) { return io.ReadAll(io.LimitReader(c.App.Reader, protocol.MaxEventBytes+1)) }
		if event.Data, err = untilDone(c.Context, nil, read); err != nil {
			return fmt.Errorf("read standard input: %w", err)
		}
	}
	if len(event.Data) > 0 {
		if event.ContentType, err = contentType(c); err != nil {
			return err
		}
		if err := applyJSON(c, &event); err != nil {
			return err
		}
	}
	result, err := cl.EndEvent(c.Context, event, client.PublishOptions{})
	if err != nil {
		return err
	}
	state := "ended"
	if result.Duplicate {
		state = "already ended"
	}
	return list(p, result, []protocol.Published{result}, []string{"TOPIC", "OFFSET", "STATE"}, func(r protocol.Published) []string {
		return []string{r.Topic, fmt.Sprint(r.Offset), state}
	})
}
