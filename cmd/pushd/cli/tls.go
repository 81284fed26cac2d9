package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/config/keyfile"
	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol/input"
)

func tlsCommand() *cli.Command {
	dir := &cli.StringFlag{Name: "dir", Value: ".", Usage: "`DIR` for the files"}
	days := func(most int) cli.Flag {
		return &cli.IntFlag{Name: "days", Value: most, Usage: "`N` days until the certificate expires"}
	}
	return &cli.Command{
		Name: "tls", Usage: "create TLS certificates for the client port",
		Description: `For internal clients that trust ca.crt; public sites need a certificate from a public authority.
Traffic between nodes uses the cluster key instead (pushctl keygen).
Existing files are never overwritten.`,
		Subcommands: []*cli.Command{
			{
				Name: "ca", Usage: "create a certificate authority: ca.crt for clients, and ca.key, which no server needs",
				Flags:  []cli.Flag{dir, days(keyfile.MaxDays), &cli.StringFlag{Name: "name", Value: "pushd", Usage: "`NAME` of the authority"}},
				Action: makeAuthority,
			},
			{
				Name: "cert", Usage: "create HOST.crt and HOST.key, valid for all HOSTs (names or addresses) and signed by the authority in --dir",
				ArgsUsage: "HOST…", Flags: []cli.Flag{dir, days(397)}, Action: makeCertificate,
			},
		},
	}
}

func makeAuthority(c *cli.Context) error {
	days, err := daysOf(c)
	if err != nil {
		return err
	}
	if err := noArguments(c, 0); err != nil {
		return err
	}
	if name := c.String("name"); name == "" || len(name) > 64 {
		return usage.New("--name: must be 1 to 64 bytes", usage.HelpFor(c))
	}
	cert, key, err := keyfile.NewAuthority(c.String("name"), days, time.Now())
	if err != nil {
		return err
	}
	return writePair(c, "ca", cert, key)
}

func makeCertificate(c *cli.Context) error {
	days, err := daysOf(c)
	if err != nil {
		return err
	}
	hosts := c.Args().Slice()
	if len(hosts) == 0 || len(hosts) > keyfile.MaxHosts {
		return usage.New(fmt.Sprintf("name the hosts that clients connect to, 1 to %d of them, such as push.example.com 10.0.0.1", keyfile.MaxHosts), usage.HelpFor(c))
	}
	for _, host := range hosts {
		if !keyfile.ValidHost(host) {
			return usage.New(fmt.Sprintf("%q is not a host name or address (without scheme and port)", host), usage.HelpFor(c))
		}
	}
	signer, err := loadAuthority(c)
	if err != nil {
		return err
	}
	cert, key, err := signer.CertifyHosts(hosts, days, time.Now())
	if err != nil {
		return err
	}
	return writePair(c, strings.NewReplacer("*", "_", ":", "_").Replace(hosts[0]), cert, key)
}

func daysOf(c *cli.Context) (int, error) {
	days := c.Int("days")
	if days < 1 || days > keyfile.MaxDays {
		return 0, usage.New(fmt.Sprintf("--days: %d is not 1 to %d", days, keyfile.MaxDays), usage.HelpFor(c))
	}
	return days, nil
}

func loadAuthority(c *cli.Context) (keyfile.Authority, error) {
	certPath, keyPath := filepath.Join(c.String("dir"), "ca.crt"), filepath.Join(c.String("dir"), "ca.key")
	cert, err := input.ReadPEM(certPath)
	if err != nil {
		return keyfile.Authority{}, usage.New(err.Error()+"; create an authority with pushctl tls ca, or pass its --dir", usage.HelpFor(c))
	}
	key, err := input.ReadPEM(keyPath)
	if err != nil {
		return keyfile.Authority{}, usage.New(err.Error()+"; run this where the authority's key is stored", usage.HelpFor(c))
	}
	a, err := keyfile.ParseAuthority(cert, key, time.Now())
	if err != nil {
		return keyfile.Authority{}, usage.New(certPath+" and "+keyPath+": "+err.Error(), usage.HelpFor(c))
	}
	return a, nil
}

// writePair writes the key first: a certificate that is there has its key.
func writePair(c *cli.Context, name string, cert, key []byte) error {
	path := filepath.Join(c.String("dir"), name)
	if _, err := os.Stat(path + ".crt"); err == nil {
		return fmt.Errorf("%s.crt already exists; move it or choose another --dir", path)
	}
	if err := keyfile.WriteNew(path+".key", key, 0o600); err != nil {
		return err
	}
	if err := keyfile.WriteNew(path+".crt", cert, 0o644); err != nil {
		return err
	}
	_, err := fmt.Fprintf(c.App.Writer, "%s.crt\n%s.key\n", path, path)
	return err
}
