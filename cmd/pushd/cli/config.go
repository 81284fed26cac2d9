package cli

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/config"
	"github.com/pushd/pushd/cmd/pushd/internal/config/keyfile"
	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/edge/auth"
)

func configCommand() *cli.Command {
	return &cli.Command{
		Name: "config", Usage: "create, check and show a node's settings",
		Description: "Flags override environment variables, which override the file.\n" +
			"SIGHUP makes a running node reload its file and log which changes need a restart.",
		Subcommands: []*cli.Command{
			{
				Name: "init", Usage: "write a commented configuration file to FILE or standard output", ArgsUsage: "[FILE]",
				Action: initConfig,
			},
			{
				Name: "check", Usage: "validate a configuration file together with the environment and flags", ArgsUsage: "[FILE]",
				Description: "Exits with 2 if a node would not start, because a setting is invalid, unsafe or without effect.",
				Flags:       config.Flags(), Action: checkConfig,
			},
			{
				Name: "show", Usage: "print the settings that a node with the same flags, environment and --config would use",
				Flags: append(config.Flags(), outputFlag(), &cli.BoolFlag{Name: "origin", Usage: "show where each value comes from"}), Action: withPrinter(0, showConfig),
			},
			{
				Name: "docs", Usage: "print the reference of all settings, as Markdown",
				Action: func(c *cli.Context) error {
					_, err := io.WriteString(c.App.Writer, config.Reference())
					return err
				},
			},
		},
	}
}

func checkConfig(c *cli.Context) error {
	if c.Args().Len() > 1 || c.Args().Len() == 0 && c.NumFlags() == 0 && c.String("config") == "" {
		return usage.New("specify one file to check, or the flags of a node", usage.HelpFor(c))
	}
	path := cmp.Or(c.Args().First(), c.String("config"))
	cfg, err := config.ReadWithFile(c, path, version())
	if err != nil {
		return err
	}
	if err := cfg.Validate(); err != nil {
		return err
	}
	// Opening the key files logs their doubtful lines, which may be intended and do not fail the check.
	if _, err := auth.Open(auth.Options{HS256KeyFile: cfg.AuthHS256KeyFile, PublicKeyFile: cfg.AuthPublicKeyFile, Log: slog.New(logFormat(c.App.ErrWriter, nil))}); err != nil {
		return err
	}
	count, all := cfg.Count()
	if path == "" {
		path, count = "the configuration", all
	}
	_, err = fmt.Fprintf(c.App.Writer, "%s is fine: %d settings\n", path, count)
	return err
}

func showConfig(c *cli.Context, p *printer) error {
	cfg, err := config.Read(c, version())
	if err != nil {
		return err
	}
	for _, warning := range cfg.Problems {
		_, _ = fmt.Fprintln(c.App.ErrWriter, "pushctl: warning: "+warning)
	}
	rows := cfg.Shown()
	if c.Bool("origin") || p.format != "table" {
		return list(p, map[string]any{"settings": rows}, rows, []string{"SETTING", "VALUE", "ORIGIN"}, func(r config.ShownSetting) []string { return []string{r.Name, r.Value, r.Origin} })
	}
	return list(p, rows, rows, []string{"SETTING", "VALUE"}, func(r config.ShownSetting) []string { return []string{r.Name, r.Value} })
}

func initConfig(c *cli.Context) error {
	if err := noArguments(c, 1); err != nil {
		return err
	}
	if c.Args().Len() == 0 {
		_, err := io.WriteString(c.App.Writer, config.Template())
		return err
	}
	if err := keyfile.WriteNew(c.Args().First(), []byte(config.Template()), 0o644); err != nil {
		return err
	}
	_, err := fmt.Fprintf(c.App.ErrWriter, "%s written; use it with: pushctl agent --config %s\n", c.Args().First(), c.Args().First())
	return err
}
