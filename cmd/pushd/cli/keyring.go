package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/config/keyfile"
	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/input"
)

func keyringCommand() *cli.Command {
	return &cli.Command{
		Name: "keyring", Usage: "rotate the cluster key without downtime",
		Description: `Nodes use the first key of --cluster-key-file and accept all of them. They reload the file
every 5 seconds and on SIGHUP. Complete each step on all nodes (edit each file, or edit one
and copy it) before you start the next:
  1. pushctl keyring add FILE             then 'pushctl keyring status' until all accept it
  2. pushctl keyring use FILE NEW         then 'pushctl keyring status' until all use it
  3. pushctl keyring remove FILE OLD
Existing connections between nodes stay open; a rolling restart closes them.`,
		Subcommands: []*cli.Command{
			{Name: "ls", Usage: "list the fingerprints of the keys in a file", ArgsUsage: "FILE", Flags: []cli.Flag{outputFlag()}, Action: withPrinter(anyNumber, listKeys)},
			{Name: "add", Usage: "append a new key, or the keys of the file FROM (- is stdin)", ArgsUsage: "FILE [FROM]", Action: addKeys},
			{Name: "use", Usage: "make a key the active (first) key", ArgsUsage: "FILE KEY", Action: changeKeyring(keyfile.UseClusterKey)},
			{Name: "remove", Usage: "remove an inactive key", ArgsUsage: "FILE KEY", Action: changeKeyring(keyfile.RemoveClusterKey)},
			{Name: "status", Usage: "show which keys each node uses and accepts", Flags: clientFlags(), Action: withClient(0, keyringStatus)},
		},
	}
}

// heldKey is one key of a file.
type heldKey struct {
	Key  string `json:"key"` // its fingerprint
	Used bool   `json:"used"`
}

func listKeys(c *cli.Context, p *printer) error {
	if c.Args().Len() != 1 {
		return usage.New("specify the key file", usage.HelpFor(c))
	}
	names, err := keyfile.ClusterKeys(c.Args().First())
	if err != nil {
		return err
	}
	var rows []heldKey
	for i, name := range names {
		rows = append(rows, heldKey{name, i == 0})
	}
	return list(p, rows, rows, []string{"KEY", "USE"}, func(k heldKey) []string {
		if k.Used {
			return []string{k.Key, "used"}
		}
		return []string{k.Key, "accepted"}
	})
}

func addKeys(c *cli.Context) error {
	if n := c.Args().Len(); n < 1 || n > 2 {
		return usage.New("specify the key file, and optionally a file with keys to add", usage.HelpFor(c))
	}
	var more []byte
	var err error
	switch from := c.Args().Get(1); from {
	case "":
	case "-":
		more, err = io.ReadAll(io.LimitReader(c.App.Reader, 64<<10))
	default:
		more, err = input.ReadBytes(from)
	}
	if err != nil {
		return usage.New(err.Error(), usage.HelpFor(c))
	}
	added, err := keyfile.AcceptClusterKeys(c.Args().First(), more)
	for _, name := range added {
		_, _ = fmt.Fprintln(c.App.Writer, name)
	}
	return err
}

func changeKeyring(change func(path, fingerprint string) error) cli.ActionFunc {
	return func(c *cli.Context) error {
		if c.Args().Len() != 2 {
			return usage.New("specify the key file and a fingerprint from pushctl keyring ls", usage.HelpFor(c))
		}
		return change(c.Args().Get(0), c.Args().Get(1))
	}
}

// nodeKeys are the keys of one node.
type nodeKeys struct {
	Node string   `json:"node"`
	Keys []string `json:"keys"` // the one that it uses first
}

// keyringStatus shows nodes that are up; one that does not answer has no keys here.
func keyringStatus(c *cli.Context, cl *client.Client, p *printer) error {
	status, err := cl.Admin().Cluster(c.Context)
	if err != nil {
		return err
	}
	var rows []nodeKeys
	secured := false
	for _, n := range status.Nodes {
		if !n.Leaving || n.State == "draining" { // a node that is down needs the key to return
			rows = append(rows, nodeKeys{n.Name, n.ClusterKeys})
			secured = secured || len(n.ClusterKeys) > 0
		}
	}
	if !secured {
		return errors.New("no node has a cluster key; set one with --cluster-key-file")
	}
	return list(p, rows, rows, []string{"NODE", "USES", "ALSO ACCEPTS"}, func(n nodeKeys) []string {
		if len(n.Keys) == 0 {
			return []string{n.Node, "no response", ""}
		}
		return []string{n.Node, n.Keys[0], strings.Join(n.Keys[1:], ", ")}
	})
}
