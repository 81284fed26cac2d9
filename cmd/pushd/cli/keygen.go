package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cluster/peer"
	"github.com/pushd/pushd/cmd/pushd/internal/config/keyfile"
	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/cmd/pushd/internal/webpush"
)

func keygenCommand() *cli.Command {
	return &cli.Command{
		Name: "keygen", Usage: "generate a cluster key, an HS256 secret or a Web Push key", ArgsUsage: "[FILE]",
		Description: "Prints the key, or inserts it as the first line of FILE. Nodes use the first key and accept all of them.\n" +
			"To rotate the key of a running cluster: pushctl keyring --help.",
		Flags: []cli.Flag{&cli.BoolFlag{Name: "webpush", Usage: "generate a VAPID private key for --webpush-key-file; FILE must be new or empty"}},
		Action: func(c *cli.Context) error {
			if err := noArguments(c, 1); err != nil {
				return err
			}
			if c.Bool("webpush") {
				return generateWebPushKey(c, c.Args().First())
			}
			if file := c.Args().First(); file != "" {
				return keyfile.AddClusterKey(file)
			}
			_, err := fmt.Fprintln(c.App.Writer, peer.NewKey())
			return err
		},
	}
}

// generateWebPushKey never replaces a key, because the subscriptions of all browsers depend on it.
func generateWebPushKey(c *cli.Context, file string) error {
	key, err := webpush.NewKeyText()
	if err != nil {
		return err
	}
	if file == "" {
		_, err := fmt.Fprintln(c.App.Writer, key)
		return err
	}
	switch info, err := os.Stat(file); {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return err
	case err == nil && (info.Size() > 0 || !info.Mode().IsRegular()):
		return usage.New(file+" exists; with another Web Push key, every browser must subscribe again, so remove the file first or choose another name", usage.HelpFor(c))
	}
	return keyfile.Replace(file, []byte(key+"\n"))
}
