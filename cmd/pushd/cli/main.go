// Package cli is the command line of pushd: one command a file.
//
// [Main] is the whole program. Each command that talks to a server does so by
// package client; agent and dev run nodes, by package node, with the settings that
// package config reads; cluster raft works on stopped ones, by package recovery.
// Data goes to standard output in the format that --output names, everything else
// to standard error. Exit codes are stable, since scripts depend on them.
package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/cmd/pushd/node"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

// Exit codes, stable: scripts depend on them.
const (
	exitOK          = 0
	exitFailed      = 1
	exitUsage       = 2
	exitUnreachable = 3
	exitNotFound    = 4
	exitDenied      = 5
	exitUnhealthy   = 6
	exitTimedOut    = 7
	exitDataLost    = 8
)

// Main runs the command that the process was started with, and ends the process.
func Main() {
	if len(os.Args) > 1 && (os.Args[1] == "agent" || os.Args[1] == "dev") {
		relaxTimers()
		abortOnCrash()
	}
	os.Exit(run(os.Args, os.Stdin, os.Stdout, os.Stderr))
}

// typedName is what a person types to run this program again: the path that it
// was started by, or pushctl, since pushd is a builtin of most shells.
func typedName(arg0 string) string {
	if strings.Contains(arg0, "/") {
		return arg0
	}
	return "pushctl"
}

// run is the whole program: what it is given, and its exit code.
func run(args []string, in io.Reader, out, talk io.Writer) int {
	if slices.Contains(args, "--") && args[len(args)-1] == completeFlag {
		return exitOK // the library would run the command; without suggestions, bash completes a file's name
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // another signal ends the process at once
	out, flushOut := guardTerminal(out)
	talk, flushTalk := guardTerminal(talk)
	defer func() { _ = flushTalk() }() // there is nowhere to report it
	printed := &output{to: out}
	app := newApp(in, printed, talk)
	err := app.RunContext(ctx, hoist(app, args))
	unflushed := flushOut()
	return report(talk, cmp.Or(err, printed.lost(), unflushed))
}

// alreadyReported ends a command with an exit code; its output has said the rest.
type alreadyReported struct{ code int }

func (e *alreadyReported) Error() string { return fmt.Sprintf("the command exited with %d", e.code) }

// report prints the error of a command, if it has one, and returns its exit code.
func report(talk io.Writer, err error) int {
	if err == nil {
		return exitOK
	}
	if done, ok := errors.AsType[*alreadyReported](err); ok {
		return done.code
	}
	for line := range strings.SplitSeq(explain(err), "\n") {
		_, _ = fmt.Fprintln(talk, "pushctl: "+line)
	}
	return exitCode(err)
}

func newApp(in io.Reader, out, talk io.Writer) *cli.App {
	app := &cli.App{
		Name: "pushctl", Usage: "push events to clients by polling, WebSocket, Server-Sent Events and webhooks",
		Description: `Try it:
   pushctl dev                                 a temporary node on this machine, with a console
   pushctl subscribe hello                     subscribe to a topic
   pushctl publish hello 'hi'                  publish to it
   pushctl agent                               a node that keeps its data in ./pushd-data
   pushctl agent join 10.0.0.1:7342            another node of the same cluster`,
		Version: version(), Reader: in, Writer: out, ErrWriter: talk,
		EnableBashCompletion: true, Suggest: true, DisableSliceFlagSeparator: true,
		ExitErrHandler: func(*cli.Context, error) {}, // run decides
		OnUsageError:   usageError,
		Action:         func(c *cli.Context) error { return topLevel(c) },
		Commands: slices.Concat(
			group("Get started", devCommand(), docsCommand(), completionCommand(), versionCommand(), manualCommand()),
			group("Publish and subscribe", publishCommand(), subscribeCommand(), historyCommand(), endCommand(), eraseCommand(), scheduledCommand(),
				topicsCommand(), presenceCommand(), policiesCommand(), webhooksCommand(), sourcesCommand(), consumersCommand(), consumeCommand(), devicesCommand(), relayCommand()),
			group("Run a cluster", agentCommand(), configCommand(), generateCommand(), clusterCommand(), membersCommand("nodes"), partitionsCommand(), snapshotCommand()),
			group("Secure a cluster", tokenCommand(), keygenCommand(), keyringCommand(), tlsCommand()),
			group("Troubleshoot", usersCommand(), usageCommand(), rejectionsCommand(), connectionsCommand(), checkCommand(), debugCommand(), benchCommand()),
		),
	}
	fitHelpToTerminals()
	addBorrowedVerbs(app.Commands)
	inherit(app.Commands)
	return app
}

// topLevel is pushd without a command, or with one that it does not have.
func topLevel(c *cli.Context) error {
	if c.Args().Len() == 0 {
		return cli.ShowAppHelp(c)
	}
	name := c.Args().First()
	hint := usage.DidYouMean(name, commandNames(c.App.Commands))
	for _, command := range c.App.Commands {
		meant := usage.Nearest(name, commandNames(command.Subcommands))
		if exact := meant == name; meant != "" && (hint == "" || exact && command.Name == "cluster") {
			hint = fmt.Sprintf("; did you mean %s %s?", command.Name, meant)
		}
	}
	return usage.New(fmt.Sprintf("unknown command %q%s", name, hint), "pushctl --help")
}

func usageError(c *cli.Context, err error, _ bool) error {
	scope := c.App.Commands
	if c.Command != nil && c.Command.Name != c.App.Name {
		scope = []*cli.Command{c.Command}
	}
	reason := err.Error()
	if name, ok := strings.CutPrefix(reason, "flag provided but not defined: "); ok {
		name = dashed(strings.TrimLeft(name, "-"))
		reason = "unknown flag " + name + usage.DidYouMean(name, append(flagNames(scope), "--help"))
	}
	if _, cause, ok := strings.Cut(reason, `" for flag -`); ok && strings.Contains(cause, `: "`) {
		name, cause, _ := strings.Cut(cause, ": ")
		reason = dashed(name) + ": " + cause // the cause repeats the value
	}
	return usage.New(reason, usage.HelpFor(c))
}

// explain adds to an error what to do about it.
func explain(err error) string {
	text := err.Error()
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return text + "\nIf the server's certificate is signed by a private CA, pass the CA certificate with --ca-file or PUSHD_CA_FILE."
	}
	if protocol.CodeOf(err).Status() == http.StatusUnauthorized {
		text += "\nPass a token or an API key with --token-file or PUSHD_TOKEN; pushctl token creates them."
	}
	if protocol.CodeOf(err) == protocol.BacklogFull {
		text += "\n'pushctl consumers ls' shows which consumer lags. Start its workers, or delete it if it is unused."
	}
	op, _ := errors.AsType[*net.OpError](err)
	switch {
	case !errors.Is(err, client.ErrUnreachable):
	case errors.Is(err, context.DeadlineExceeded) && (op == nil || op.Op != "dial"):
		text += "\n'pushctl cluster status' shows whether enough nodes are up. If this was a publish, its event may have been stored."
	default:
		text += "\nIs it running? Start one with 'pushctl dev', or select another with --server or PUSHD_SERVER."
	}
	return text
}

func exitCode(err error) int {
	if _, ok := errors.AsType[*usage.Error](err); ok {
		return exitUsage
	}
	if _, ok := errors.AsType[*node.ConfigError](err); ok {
		return exitUsage
	}
	if _, ok := errors.AsType[cli.ExitCoder](err); ok {
		return exitUsage // the flag package's own: help on what is not there
	}
	if _, ok := errors.AsType[*node.LostDataError](err); ok {
		return exitDataLost // systemd does not restart after it
	}
	switch protocol.CodeOf(err) {
	case protocol.NoSuchTopic, protocol.NoSuchRoute, protocol.NoSuchPolicy, protocol.NoSuchNode, protocol.NoSuchWebhook, protocol.NoSuchConsumer, protocol.NoSuchConnection, protocol.NoSuchSchedule:
		return exitNotFound
	case protocol.Unauthorized, protocol.BadToken, protocol.TokenExpired, protocol.Forbidden, protocol.OriginNotAllowed, protocol.PresenceOff:
		return exitDenied
	case protocol.BadRequest, protocol.BadTopic, protocol.BadCursor, protocol.BadEventID, protocol.BadEventType, protocol.BadHeader, protocol.BadMember, protocol.BadInfo, protocol.BadContentType, protocol.TooManyTopics:
		return exitUsage
	case protocol.NoLeader, protocol.OutcomeUnknown, protocol.Overloaded, protocol.DiskFull, protocol.MemoryFull, protocol.ShuttingDown, protocol.BacklogFull, protocol.ScheduleFull:
		return exitUnhealthy
	case protocol.StoreTimeout:
		return exitTimedOut
	}
	switch {
	case errors.Is(err, client.ErrUnreachable):
		return exitUnreachable
	case errors.Is(err, errUnhealthy):
		return exitUnhealthy
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, errTimedOut):
		return exitTimedOut
	}
	return exitFailed
}

var errTimedOut = errors.New("timed out")
