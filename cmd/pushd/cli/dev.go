package cli

import (
	"os"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/config"
	"github.com/pushd/pushd/cmd/pushd/internal/logqueue"
	"github.com/pushd/pushd/cmd/pushd/node"
)

func devCommand() *cli.Command {
	flags := []cli.Flag{
		&cli.IntFlag{Name: "n", Value: 1, Usage: "`N` nodes"},
		&cli.BoolFlag{Name: "auth", Usage: "require tokens, and print a secret and tokens to try"},
		&cli.IntFlag{Name: "port-offset", EnvVars: []string{"PUSHD_PORT_OFFSET"}, Usage: "`N` added to the default ports"},
		&cli.StringFlag{Name: "log-level", Value: "warn", EnvVars: []string{"PUSHD_LOG_LEVEL"}, Usage: "`LEVEL`: debug, info, warn or error"},
	}
	flags = append(flags, config.DevFlags()...)
	return &cli.Command{
		Name: "dev", Usage: "run a temporary cluster in one process, with the console",
		Description: "Also accepts the settings of pushctl agent as flags, such as --allow-origin or --auth-hs256-key-file,\n" +
			"except --data-dir, --join and --bootstrap. It ignores their PUSHD_* variables.\n" +
			"A node name or an address applies to the first node; with port 0, all nodes pick free ports.\n" +
			"Webhooks may call local endpoints.\n" +
			"Web Push gets a temporary key unless --webpush-key-file is given.",
		Flags: flags, Action: withQueuedOutput(runDev),
	}
}

func runDev(c *cli.Context, talk *logqueue.Queue) error {
	if err := noArguments(c, 0); err != nil {
		return err
	}
	cfg, err := config.ReadDev(c)
	if err != nil {
		return err
	}
	level, err := cfg.Level()
	if err != nil {
		return err
	}
	for _, warning := range cfg.Problems {
		warnf(c, "%s", warning)
	}
	return node.RunDev(c.Context, node.DevConfig{
		Nodes: c.Int("n"), Ports: c.Int("port-offset"), Auth: c.Bool("auth"), Settings: &cfg.Config,
		Out: c.App.Writer, Version: version(), Program: typedName(os.Args[0]), Log: talk.Logger(level),
	})
}
