package cli

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/config"
	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/input"
)

// search is how long a command looks for a server that was never there: long
// enough for one that is just being started, too short to look like a hang.
const search = 3 * time.Second

// lastFullRetry is the time before --timeout at which a full topic ends a publish. A request that the timeout cut off
// would leave open whether its events are stored.
const lastFullRetry = 2 * time.Second

const defaultServer = "http://127.0.0.1:7340"

// completeFlag stands behind what a shell wants completed.
const completeFlag = "--generate-bash-completion"

// clientFlags are what every command that talks to a server has.
func clientFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "server", Aliases: []string{"s"}, EnvVars: []string{"PUSHD_SERVER"}, Value: defaultServer, Usage: "`URL`s of nodes, comma-separated; if one fails, the next is tried. HTTPS_PROXY, HTTP_PROXY and NO_PROXY apply"},
		&cli.StringFlag{Name: "ca-file", EnvVars: []string{"PUSHD_CA_FILE"}, Usage: "PEM `FILE` with the CA certificates to trust for https servers (default: the system's)"},
		&cli.StringFlag{Name: "token-file", Usage: "`FILE` with a token or API key, reread when the token expires; - is standard input (default: $PUSHD_TOKEN)"},
		outputFlag(),
	}
}

// staleFlag is for commands that read what a node confirms with a quorum.
func staleFlag() cli.Flag {
	return &cli.BoolFlag{Name: "stale", Usage: "accept the node's own state if it cannot reach a quorum; recent changes may be missing"}
}

func outputFlag() cli.Flag {
	return &cli.StringFlag{Name: "output", Aliases: []string{"o"}, Value: "table", Usage: "`FORMAT`: table, json or ndjson"}
}

func newClient(c *cli.Context) (*client.Client, error) {
	trusted, err := readTrusted(c)
	if err != nil {
		return nil, err
	}
	servers, err := serverURLs(c)
	if err != nil {
		return nil, err
	}
	o := client.Options{Servers: servers, ConnectTimeout: search, TLS: trusted}
	if given := c.Duration("timeout"); given > 0 && c.Command.Name == "publish" {
		o.ConnectTimeout, o.MaxWait = given, given
	}
	o.OnBacklogFull, o.BatchErrors = onBacklogFull(c), isRelay(c)
	if err := setCredential(c, &o); err != nil {
		return nil, err
	}
	cl, err := client.New(o)
	if err != nil {
		return nil, usage.New("--server: "+err.Error(), usage.HelpFor(c))
	}
	return cl, nil
}

func isRelay(c *cli.Context) bool { return c.Command.Name == "postgres" }

// onBacklogFull returns what a command does about a full topic. The relay continues with other topics; the others wait, and say so once.
func onBacklogFull(c *cli.Context) func(error) bool {
	if isRelay(c) {
		return func(error) bool { return false }
	}
	var once sync.Once
	began, timeout := time.Now(), c.Duration("timeout")
	return func(err error) bool {
		awaited := "the topic's consumers"
		if protocol.CodeOf(err) == protocol.MemoryFull {
			awaited = "free memory"
		}
		once.Do(func() { warnf(c, "waiting for %s: %v", awaited, err) })
		return timeout <= 0 || time.Since(began)+lastFullRetry < timeout
	}
}

// serverURLs returns the base URLs of --server, at least one.
func serverURLs(c *cli.Context) (servers []string, err error) {
	servers = input.List(strings.Fields(c.String("server"))...)
	if len(servers) == 0 {
		if value, ok := os.LookupEnv("PUSHD_SERVER"); ok && value == c.String("server") {
			return []string{defaultServer}, nil // an empty variable counts as unset
		}
		return nil, usage.New("--server is empty; specify a URL such as "+defaultServer, usage.HelpFor(c))
	}
	for i, server := range servers {
		if servers[i], err = input.ServerURL(server); err != nil {
			return nil, usage.New("--server: "+err.Error(), usage.HelpFor(c))
		}
	}
	return servers, nil
}

// readTrusted reads --ca-file; without it the system's roots are trusted.
func readTrusted(c *cli.Context) (*tls.Config, error) {
	trusted, err := readCertificates(config.LocalPath(c.String("ca-file")))
	if err != nil {
		return nil, usage.New("--ca-file: "+err.Error(), usage.HelpFor(c))
	}
	return trusted, nil
}

// readCertificates returns a configuration that trusts the CA certificates of a file, or nil without a file.
func readCertificates(file string) (*tls.Config, error) {
	if file == "" {
		return nil, nil
	}
	text, err := input.ReadPEM(file)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s has no certificate in PEM form", file)
	}
	return &tls.Config{RootCAs: pool}, nil
}

// hoist puts flags behind their command and before its arguments, since the
// flag parser takes whatever stands behind an argument for data. "--" ends the
// flags, and "-" is an argument. A request for a command's help replaces its
// other flags and its arguments, which the library would take for help topics.
func hoist(app *cli.App, args []string) []string {
	if len(args) < 2 {
		return args
	}
	out := []string{args[0]}
	rest := args[1:]
	var last []string
	if n := len(rest) - 1; rest[n] == completeFlag {
		rest, last = rest[:n], rest[n:] // it is known by its place
	}
	var flags, words []string
	commands, scope := app.Commands, app.Commands
	for i := 0; i < len(rest); i++ {
		a := rest[i]
		switch {
		case a == "--":
			flags = append(flags, a)
			words = append(words, rest[i+1:]...)
			i = len(rest)
		case len(a) > 1 && a[0] == '-':
			flags = append(flags, a)
			if i+1 < len(rest) && takesValue(scope, a) {
				i++
				flags = append(flags, rest[i])
			}
		default:
			if next := find(commands, a); next != nil && len(words) == 0 {
				out = append(out, a)
				scope, commands = []*cli.Command{next}, next.Subcommands
				continue
			}
			words = append(words, a)
		}
	}
	if len(out) == 1 && len(words) > 0 && (words[0] == args[1] || takesValue(scope, args[1])) {
		flags = nil // report the unknown command, not its flags
	}
	bare := len(words) == 0 || len(commands) == 0 && rest[len(rest)-1] == "-h" // a word after a group is a mistyped command
	if len(out) > 1 && asksForHelp(scope, flags, bare) {
		flags, words = []string{"--help"}, nil
	}
	return slices.Concat(out, flags, words, last)
}

// asksForHelp reports whether the help flag is among a command's flags, other than as the value of one.
// -h counts only if it is bare: before a word it may be meant for a host, and the command must not seem to succeed.
func asksForHelp(scope []*cli.Command, flags []string, bare bool) bool {
	for i := 0; i < len(flags); i++ {
		flag := strings.TrimSuffix(flags[i], "=true")
		switch {
		case takesValue(scope, flags[i]):
			i++
		case flag == "--help" || flag == "-help":
			return true
		case flag == "-h" && bare:
			return true
		}
	}
	return false
}

func find(commands []*cli.Command, name string) *cli.Command {
	for _, c := range commands {
		if c.HasName(name) {
			return c
		}
	}
	return nil
}

// takesValue says whether the next argument belongs to a flag of one of the
// commands: before a command is named it may be any.
func takesValue(commands []*cli.Command, arg string) bool {
	name := strings.TrimLeft(arg, "-")
	for _, c := range commands {
		for _, f := range c.Flags {
			if slices.Contains(f.Names(), name) {
				described, ok := f.(cli.DocGenerationFlag)
				return !ok || described.TakesValue()
			}
		}
	}
	return false
}

// inherit gives every command the same spellings and the same way of refusing, and says no default of switches, which are off.
func inherit(commands []*cli.Command) {
	for _, c := range commands {
		for i, f := range c.Flags {
			c.Flags[i] = withParser(f)
			if f, ok := f.(*cli.BoolFlag); ok {
				f.DisableDefaultText = true
			}
		}
		c.Flags = ownFlagsFirst(c.Flags)
		addSpellings(c)
		if c.Before == nil { // "check node" has its own, and no selectors
			c.Before = checkSelectors
		}
		c.OnUsageError = usageError
		c.HideHelpCommand = true
		if len(c.Subcommands) > 0 && c.Action == nil {
			c.Action = func(c *cli.Context) error {
				if err := noArguments(c, 0); err != nil {
					return err
				}
				return cli.ShowSubcommandHelp(c)
			}
		}
		inherit(c.Subcommands)
	}
}

func commandNames(commands []*cli.Command) (names []string) {
	for _, c := range commands {
		names = append(names, c.Names()...)
	}
	return names
}

func flagNames(commands []*cli.Command) (names []string) {
	for _, c := range commands {
		for _, f := range c.Flags {
			for _, name := range f.Names() {
				names = append(names, dashed(name))
			}
		}
	}
	return names
}

// dashed is a flag as one types it.
func dashed(name string) string {
	if len(name) == 1 {
		return "-" + name
	}
	return "--" + name
}

// noArguments refuses what a command would not look at. It may be a mistyped subcommand.
func noArguments(c *cli.Context, most int) error {
	if c.Args().Len() <= most {
		return nil
	}
	if most == 0 && len(c.Command.Subcommands) > 0 {
		word := c.Args().First()
		return usage.New(fmt.Sprintf("%s has no command %q%s", c.Command.HelpName, word, usage.DidYouMean(word, commandNames(c.Command.Subcommands))), usage.HelpFor(c))
	}
	return usage.New(fmt.Sprintf("%s: unexpected argument %q", c.Command.Name, c.Args().Get(most)), usage.HelpFor(c))
}
