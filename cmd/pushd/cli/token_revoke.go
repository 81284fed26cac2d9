package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/input"
)

func revocationCommands() []*cli.Command {
	keyFlags := func(more ...cli.Flag) []cli.Flag {
		return slices.Concat(clientFlags(), []cli.Flag{
			&cli.StringSliceFlag{Name: "sub", KeepSpace: true, Usage: "all tokens of the user with this `NAME`"},
			&cli.StringSliceFlag{Name: "jti", KeepSpace: true, Usage: "the token with this `ID`"},
		}, more)
	}
	return []*cli.Command{
		{
			Name: "revoke", Usage: "revoke a user's tokens, or one token, and close their connections",
			Description: "Tokens issued afterwards are valid. Requires the admin permission on $revocations.",
			Flags:       keyFlags(&cli.StringFlag{Name: "until", Usage: "`TIME` when the last affected token expires, such as 24h or 2030-01-02T15:04:05Z (default: permanent)"}),
			Action:      withClient(0, revokeTokens),
		},
		{Name: "revocations", Usage: "list the revocations", Flags: append(clientFlags(), staleFlag()), Action: withClient(0, listRevocations)},
		{Name: "unrevoke", Usage: "delete a revocation, which makes its unexpired tokens valid again", Flags: keyFlags(), Action: withClient(0, deleteRevocation)},
	}
}

// revocationKey reads --sub or --jti. They are lists so that a repeated flag is an error and does not leave a user signed in.
func revocationKey(c *cli.Context) (protocol.Revocation, error) {
	subjects := c.StringSlice("sub")
	switch all := slices.Concat(subjects, c.StringSlice("jti")); {
	case len(all) != 1 || all[0] == "":
		return protocol.Revocation{}, usage.New("specify exactly one --sub NAME or --jti ID", usage.HelpFor(c))
	case len(subjects) == 1:
		return protocol.Revocation{Subject: all[0]}, nil
	default:
		return protocol.Revocation{TokenID: all[0]}, nil
	}
}

func revokeTokens(c *cli.Context, cl *client.Client, p *printer) error {
	r, err := revocationKey(c)
	if err != nil {
		return err
	}
	if err := r.CheckID(); err != nil {
		return usage.New(err.(*protocol.Error).Detail, usage.HelpFor(c))
	}
	if c.IsSet("until") {
		if r.Until, err = input.Time(c.String("until")); err != nil {
			d, notDuration := input.Duration(c.String("until"))
			if notDuration != nil || d <= 0 {
				return usage.New(fmt.Sprintf("--until: %v; a duration such as 24h also works", err), usage.HelpFor(c))
			}
			r.Until = time.Now().Add(d)
		}
	}
	if r, err = cl.Admin().Revoke(c.Context, r); err != nil {
		return err
	}
	warnOfLiteralID(c, r.Subject+r.TokenID)
	warnOfDevices(c, cl)
	return printRevocations(p, r, []protocol.Revocation{r})
}

// warnOfDevices says what a revocation leaves in place, if the node has Web Push.
func warnOfDevices(c *cli.Context, cl *client.Client) {
	ctx, cancel := context.WithTimeout(c.Context, search)
	defer cancel()
	if _, err := cl.WebPushKey(ctx); err == nil {
		warnf(c, "Web Push devices keep receiving events after a revocation; remove the user's with 'pushctl devices rm --all TOPIC'")
	}
}

// warnOfLiteralID points out quotes and commas, which are usually a mistake. A claim may contain them, as an LDAP name does.
func warnOfLiteralID(c *cli.Context, id string) {
	switch {
	case strings.Trim(id, `"'“”‘’`) != id:
		warnf(c, "%q was revoked with its quotes; if the claim has none, repeat the command without them", id)
	case strings.Contains(id, ","):
		warnf(c, "%q was revoked as one value; if it is a list, repeat the command for each item", id)
	}
}

func listRevocations(c *cli.Context, cl *client.Client, p *printer) error {
	all := []protocol.Revocation{}
	for r, err := range cl.Admin().Revocations(c.Context) {
		if err != nil {
			return err
		}
		all = append(all, r)
	}
	return printRevocations(p, protocol.RevocationList{Revocations: all}, all)
}

func deleteRevocation(c *cli.Context, cl *client.Client, p *printer) error {
	r, err := revocationKey(c)
	if err != nil {
		return err
	}
	if err := cl.Admin().DeleteRevocation(c.Context, r); err != nil {
		return err
	}
	return p.show(r, fmt.Sprintf("deleted the revocation of %q", r.Subject+r.TokenID))
}

func printRevocations(p *printer, whole any, rows []protocol.Revocation) error {
	return list(p, whole, rows, []string{"SUB", "JTI", "ISSUED BEFORE", "UNTIL"}, func(r protocol.Revocation) []string {
		until := "permanent"
		if !r.Until.IsZero() {
			until = formatTime(r.Until)
		}
		return []string{orDash(r.Subject), orDash(r.TokenID), formatTime(r.Before), until}
	})
}
