package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/config"
	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/input"
)

// maxTokenInput bounds a token on standard input, with any comments.
const maxTokenInput = 1 << 20

// setCredential reads the token of --token-file or PUSHD_TOKEN into o.
func setCredential(c *cli.Context, o *client.Options) (err error) {
	source := "--token-file"
	switch file := c.String("token-file"); file {
	case "":
		source = "PUSHD_TOKEN"
		o.Token, err = parseToken([]byte(os.Getenv(source)))
	case "-":
		o.Token, err = untilDone(c.Context, nil, func() (string, error) {
			raw, err := io.ReadAll(io.LimitReader(c.App.Reader, maxTokenInput))
			if err != nil {
				return "", err
			}
			return parseToken(raw)
		})
		if err == nil {
			c.App.Reader = strings.NewReader(o.Token) // for a command that creates a second client
		}
	default:
		o.Token, err = readToken(file)
		required := o.Token != ""
		o.GetToken = func(context.Context) (string, error) { // a renewed token replaces the file
			token, err := readToken(file)
			if err == nil && token == "" && required {
				err = fmt.Errorf("%s is empty", file) // perhaps being rewritten; sending no token would fail permanently
			}
			return token, err
		}
	}
	if err != nil {
		return usage.New(source+": "+err.Error(), usage.HelpFor(c))
	}
	return nil
}

func readToken(file string) (string, error) {
	raw, err := input.ReadBytes(config.LocalPath(file))
	if err != nil {
		return "", err
	}
	token, err := parseToken(raw)
	if err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	return token, nil
}

// parseToken extracts a token or API key from saved or pasted text. Errors never contain it.
func parseToken(raw []byte) (token string, err error) {
	if token, err = input.SecretLine(raw); err != nil || strings.HasPrefix(token, "#") { // no token starts with #
		return "", err
	}
	token = strings.Trim(token, `"'`)
	if scheme, rest, ok := strings.Cut(token, " "); ok && strings.EqualFold(scheme, "Bearer") {
		token = rest
	}
	secret, err := input.ParseStoredSecret(token)
	if err != nil {
		return "", err
	}
	token = secret.Reveal()
	if strings.ContainsFunc(token, func(r rune) bool { return r < ' ' || r > '~' }) {
		return "", errors.New("the token contains a control or non-ASCII character; expected a JSON Web Token or an API key")
	}
	return token, nil
}
