package cli

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/config"
	"github.com/pushd/pushd/cmd/pushd/internal/config/keyfile"
	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/input"
)

func tokenCommand() *cli.Command {
	return &cli.Command{
		Name: "token", Usage: "create or revoke tokens for clients, or create an API key for a server",
		Description: `Prints a token signed with the first secret of --auth-hs256-key-file:
   pushctl keygen auth.key
   pushctl agent --auth-hs256-key-file auth.key
   pushctl token --auth-hs256-key-file auth.key --sub ann \
      --cap 'chat.**=sub,pub,hist,pres' --ttl 1h
An API key expires only with --ttl. The file stores its hash; delete its line to revoke it:
   pushctl token --api-key --auth-keys-file keys.jsonl --sub billing \
      --cap 'orders.**=pub'
Permissions:
   sub    receive new events
   hist   read history
   pub    publish
   pres   see presence
   end    end a topic
   sched  cancel pending events and, with pub, schedule them
   erase  erase a topic's events, and delete it; * does not include this
   own    manage one's own webhooks, on $webhooks
   pull   work for a consumer, on $consumers.NAME
   push   manage a topic's Web Push devices
   admin  applies to system topics such as $cluster or $webhooks ($** matches all of them)`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "sub", Usage: "`NAME` of the client, used as its presence member ID"},
			&cli.StringSliceFlag{Name: "cap", Usage: "`PATTERN=permission,…`, or a cap claim as JSON; repeatable"},
			&cli.DurationFlag{Name: "ttl", Value: time.Hour, Usage: "`TIME` until expiry, such as 15m or 7d; the default applies only to tokens"},
			&cli.StringFlag{Name: "info", Usage: "`JSON` shown to other presence members"},
			&cli.StringFlag{Name: "rate", Usage: "limit the user to `N` published events per second on each node, such as 10 or 0.5"},
			&cli.StringFlag{Name: "jti", Usage: "`ID` by which this token can be revoked"},
			&cli.StringFlag{Name: "auth-cap-claim", EnvVars: []string{"PUSHD_AUTH_CAP_CLAIM"}, Usage: "`NAME` of the claim for the permissions, if the nodes have this setting"},
			&cli.StringFlag{Name: "iss", EnvVars: []string{"PUSHD_AUTH_ISSUER"}, Usage: "`NAME` of the issuer"},
			&cli.StringFlag{Name: "aud", EnvVars: []string{"PUSHD_AUTH_AUDIENCE"}, Usage: "`NAME` of the audience"},
			&cli.StringFlag{Name: "auth-hs256-key-file", Aliases: []string{"key-file"}, EnvVars: []string{"PUSHD_AUTH_HS256_KEY_FILE"}, Usage: "`FILE` with the node's secrets"},
			&cli.BoolFlag{Name: "api-key", Usage: "create an API key instead of a token"},
			&cli.StringFlag{Name: "auth-keys-file", Aliases: []string{"keys-file"}, EnvVars: []string{"PUSHD_AUTH_KEYS_FILE"}, Usage: "API key `FILE` to append to"},
		},
		Action: makeToken, Subcommands: revocationCommands(),
	}
}

func makeToken(c *cli.Context) error {
	if err := noArguments(c, 0); err != nil {
		return err
	}
	caps, err := parseCaps(c)
	if err != nil {
		return usage.New("--cap: "+err.Error(), usage.HelpFor(c))
	}
	if c.Duration("ttl") <= 0 {
		return usage.New("--ttl must be above zero, such as 1h; omit it for an API key that never expires", usage.HelpFor(c))
	}
	var made string
	if c.Bool("api-key") {
		made, err = makeAPIKey(c, caps)
	} else {
		made, err = signToken(c, caps)
	}
	if protocol.CodeOf(err) == protocol.BadToken {
		return usage.New(err.Error(), usage.HelpFor(c))
	}
	if err == nil {
		_, err = fmt.Fprintln(c.App.Writer, made)
	}
	return err
}

func signToken(c *cli.Context, caps map[string][]string) (string, error) {
	file := config.LocalPath(c.String("auth-hs256-key-file"))
	if file == "" {
		return "", usage.New("specify the node's secrets with --auth-hs256-key-file; pushctl keygen FILE creates one", usage.HelpFor(c))
	}
	rate, err := strconv.ParseFloat(input.Trim(c.String("rate")), 64)
	if c.IsSet("rate") && (err != nil || rate <= 0) {
		return "", usage.New(fmt.Sprintf("--rate: %q is not a number above zero, such as 10 or 0.5; omit it for no limit", c.String("rate")), usage.HelpFor(c))
	}
	return keyfile.SignHS256(file, auth.TokenSpec{
		ID: c.String("jti"), Rate: rate, CapClaim: input.Trim(c.String("auth-cap-claim")),
		Subject: c.String("sub"), Cap: caps, Info: json.RawMessage(c.String("info")),
		Issuer: input.Trim(c.String("iss")), Audience: input.Trim(c.String("aud")), Lifetime: c.Duration("ttl"),
	})
}

func makeAPIKey(c *cli.Context, caps map[string][]string) (string, error) {
	file := config.LocalPath(c.String("auth-keys-file"))
	switch {
	case file == "":
		return "", usage.New("specify the API key file with --auth-keys-file; it is created if needed", usage.HelpFor(c))
	case c.IsSet("rate") || c.IsSet("jti"):
		return "", usage.New("--rate and --jti apply only to tokens, not to API keys", usage.HelpFor(c))
	case c.String("sub") == "":
		return "", usage.New("specify the owner of the key with --sub", usage.HelpFor(c))
	}
	if c.IsSet("info") {
		warnf(c, "--info is ignored: only tokens carry presence info")
	}
	var expires *time.Time
	if c.IsSet("ttl") {
		at := time.Now().Add(c.Duration("ttl")).UTC().Truncate(time.Second)
		expires = &at
	}
	return keyfile.AddAPIKey(file, c.String("sub"), caps, expires)
}

// parseCaps reads what stands behind --cap.
func parseCaps(c *cli.Context) (map[string][]string, error) {
	caps := map[string][]string{}
	for _, text := range c.StringSlice("cap") {
		if strings.HasPrefix(strings.TrimSpace(text), "{") {
			var more map[string][]string
			if err := json.Unmarshal([]byte(text), &more); err != nil {
				return nil, fmt.Errorf(`%s must have the form {"orders.**":["sub","pub"]}: %w`, text, err)
			}
			for pattern, permissions := range more {
				if caps[pattern] != nil {
					warnf(c, "--cap: the JSON replaces the earlier permissions of %q", pattern)
				}
				caps[pattern] = permissions
			}
			continue
		}
		at := strings.LastIndex(text, "=") // topics may have = in them, rights don't
		if at <= 0 || len(input.List(text[at+1:])) == 0 {
			return nil, fmt.Errorf("%q must have the form orders.**=sub,pub", text)
		}
		pattern, rights := input.Trim(text[:at]), text[at+1:]
		caps[pattern] = append(caps[pattern], input.List(rights)...)
	}
	if len(caps) == 0 && !c.IsSet("cap") {
		return nil, fmt.Errorf("specify at least one permission, such as --cap 'orders.**=sub,pub', or --cap '{}' for only the default permissions")
	}
	return caps, nil
}
