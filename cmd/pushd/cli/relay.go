package cli

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/config"
	"github.com/pushd/pushd/cmd/pushd/internal/outbox"
	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol/input"
)

func relayCommand() *cli.Command {
	flags := slices.DeleteFunc(clientFlags(), func(f cli.Flag) bool { return f.Names()[0] == "output" })
	return &cli.Command{
		Name: "relay", Usage: "publish events from a database's outbox table",
		Subcommands: []*cli.Command{{
			Name: "postgres", Usage: "publish the rows of a PostgreSQL outbox table and delete them", Action: relayPostgres,
			Description: "Runs until interrupted. Run two relays for failover.",
			Flags: append(flags,
				&cli.StringFlag{Name: "database", EnvVars: []string{"PUSHD_DATABASE"}, Usage: "connection `URL`, such as postgres://app@db.internal/shop; PGPASSWORD and ~/.pgpass apply"},
				&cli.StringFlag{Name: "database-file", Usage: "`FILE` with the connection URL; overrides --database"},
				&cli.StringFlag{Name: "table", Value: outbox.DefaultTable, Usage: "the table's `NAME` or SCHEMA.NAME"},
				&cli.BoolFlag{Name: "print-schema", Usage: "print the CREATE TABLE statement and exit"},
				&cli.DurationFlag{Name: "poll-interval", Value: outbox.DefaultInterval, Usage: "`DURATION` between polls while there is no backlog, 1ms to 1h"},
				&cli.DurationFlag{Name: "failover-timeout", Value: outbox.DefaultTimeout, Usage: "`DURATION` after which an unresponsive relay loses its lock, 1s to 5m"},
				&cli.StringFlag{Name: "metrics-addr", Usage: "serve /metrics on `HOST:PORT`, without authentication"},
			),
		}},
	}
}

func relayPostgres(c *cli.Context) error {
	table, err := outbox.ParseTable(input.Trim(c.String("table")))
	switch {
	case c.Args().Present(): // not quoted: it is probably a URL with a password
		return usage.New("unexpected argument; pass the connection URL with --database", usage.HelpFor(c))
	case err != nil:
		return usage.New("--table "+err.Error(), usage.HelpFor(c))
	case c.Bool("print-schema"):
		_, err := io.WriteString(c.App.Writer, table.Schema())
		return err
	}
	o, err := relayOptions(c)
	if err != nil {
		return usage.New(err.Error(), usage.HelpFor(c))
	}
	cl, err := newClient(c)
	if err != nil {
		return err
	}
	defer cl.Close()
	o.Table, o.Publish = table, cl.PublishBatch
	relay := outbox.New(o)
	if addr := c.String("metrics-addr"); addr != "" {
		stop, err := serveRelayMetrics(addr, relay.Metrics())
		if err != nil {
			return fmt.Errorf("--metrics-addr: %w", err)
		}
		defer stop()
	}
	return relay.Run(c.Context)
}

func relayOptions(c *cli.Context) (o outbox.Options, err error) {
	o = outbox.Options{Interval: c.Duration("poll-interval"), Timeout: c.Duration("failover-timeout"), Log: slog.New(slog.NewTextHandler(c.App.ErrWriter, nil))}
	o.Database = func() (*outbox.Database, error) { return readDatabase(c) }
	switch {
	case o.Interval < time.Millisecond || o.Interval > time.Hour:
		return o, fmt.Errorf("--poll-interval %v: must be 1ms to 1h", o.Interval)
	case o.Timeout < time.Second || o.Timeout > 5*time.Minute:
		return o, fmt.Errorf("--failover-timeout %v: must be 1s to 5m", o.Timeout)
	}
	_, err = o.Database()
	return o, err
}

func readDatabase(c *cli.Context) (database *outbox.Database, err error) {
	source, file := "--database-file", c.String("database-file")
	var text input.Secret
	switch {
	case file == "":
		source = "--database"
		text, err = input.ParseSecretURL(c.String("database"))
	case strings.Contains(file, "://") || strings.Contains(file, "=") && !config.Exists(file):
		err = errors.New("expected a file name; pass a connection string with --database")
	default:
		text, err = input.ReadSecret(config.LocalPath(file), input.ParseSecretURL)
	}
	if err == nil && text.Reveal() == "" {
		err = errors.New("a connection URL is required, such as postgres://app@db.internal/shop")
	}
	if err == nil {
		database, err = outbox.ParseDatabase(text)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", source, err)
	}
	return database, nil
}

func serveRelayMetrics(addr string, metrics http.Handler) (stop func(), err error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", metrics)
	server := &http.Server{Handler: mux, ReadTimeout: time.Minute, WriteTimeout: time.Minute}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(l) })
	return func() {
		_ = server.Close()
		serving.Wait()
	}, nil
}
