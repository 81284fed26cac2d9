package cli

import (
	"bytes"
	"embed"
	_ "embed"
	"fmt"
	"os"
	"slices"
	"strings"
	"text/template"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol/input"
)

// templates are the files that generate prints.
//
//go:embed generate
var templates embed.FS

// generated is one kind of file that generate prints: a template, or what a function makes.
type generated struct {
	name, file, usage string
	make              func(site) ([]byte, error)
}

var generatedFiles = []generated{
	{name: "systemd", file: "systemd.service", usage: "a systemd unit that drains the node when it stops"},
	{name: "docker", file: "Dockerfile", usage: "a Dockerfile"},
	{name: "compose", file: "compose.yaml", usage: "a compose file with a node for each of --nodes"},
	{name: "kubernetes", file: "kubernetes.yaml", usage: "StatefulSet, edge Deployment, Services and PodDisruptionBudget"},
	{name: "nginx", file: "nginx.conf", usage: "an nginx configuration that balances clients over --nodes"},
	{name: "haproxy", file: "haproxy.cfg", usage: "an HAProxy configuration that balances clients over --nodes"},
	{name: "prometheus", file: "prometheus.yaml", usage: "Prometheus alert rules and a scrape configuration for --nodes"},
	{name: "grafana", usage: "a dashboard for Grafana to import", make: grafanaDashboard},
}

// site is what the templates are filled with.
type site struct {
	Nodes  []string // client addresses
	Domain string
	Listen string // port, or address and port, of the proxy
	Image  string
	Binary string // path of pushd
}

// Bind is Listen as HAProxy wants it.
func (s site) Bind() string {
	if strings.Contains(s.Listen, ":") {
		return s.Listen
	}
	return ":" + s.Listen
}

// siteFlags are flags with the fields of site that they fill.
var siteFlags = []struct {
	flag   cli.StringFlag
	fields []string // as templates name them
	set    func(s *site, text string) error
}{
	{cli.StringFlag{Name: "nodes", Value: "127.0.0.1:7340,127.0.0.1:7350,127.0.0.1:7360", Usage: "client `ADDR`s of the nodes, comma-separated"}, []string{".Nodes"}, (*site).setNodes},
	{cli.StringFlag{Name: "domain", Value: "push.example.com", Usage: "host `NAME` that clients connect to"}, []string{".Domain"}, (*site).setDomain},
	{cli.StringFlag{Name: "listen", Value: "80", Usage: "`PORT` or address and port of the proxy"}, []string{".Listen", ".Bind"}, (*site).setListen},
	{cli.StringFlag{Name: "image", Value: "pushd", Usage: "container `IMAGE`"}, []string{".Image"}, (*site).setImage},
}

// flags returns the flags that change the file: a flag without effect would deceive.
func (g generated) flags() (flags []cli.Flag) {
	text, _ := templates.ReadFile("generate/" + g.file) // none: the file has no template
	for _, f := range siteFlags {
		if slices.ContainsFunc(f.fields, func(field string) bool { return bytes.Contains(text, []byte(field)) }) {
			flags = append(flags, &f.flag)
		}
	}
	return flags
}

func generateCommand() *cli.Command {
	c := &cli.Command{Name: "generate", Usage: "print files to deploy and monitor a cluster: systemd, containers, proxies, monitoring"}
	for _, g := range generatedFiles {
		c.Subcommands = append(c.Subcommands, &cli.Command{
			Name: g.name, Usage: "print " + g.usage, Flags: g.flags(),
			Action: func(c *cli.Context) error { return generate(c, g) },
		})
	}
	return c
}

func generate(c *cli.Context, g generated) error {
	if err := noArguments(c, 0); err != nil {
		return err
	}
	s := site{Binary: "/usr/local/bin/pushd"}
	for _, f := range siteFlags {
		text := f.flag.Value
		if c.IsSet(f.flag.Name) {
			text = input.Trim(c.String(f.flag.Name))
		}
		if err := f.set(&s, text); err != nil {
			return usage.New(fmt.Sprintf("--%s: %v", f.flag.Name, err), usage.HelpFor(c))
		}
	}
	if path, err := os.Executable(); err == nil && siteBinary.MatchString(path) {
		s.Binary = path
	}
	if g.make == nil {
		g.make = func(s site) ([]byte, error) { return render(g.file, s) }
	}
	text, err := g.make(s)
	if err != nil {
		return err
	}
	_, err = c.App.Writer.Write(text)
	return err
}

func render(file string, s site) ([]byte, error) {
	t, err := template.New(file).Funcs(template.FuncMap{
		"yaml": yamlScalar,
		"inc":  func(i int) int { return i + 1 },
		"port": func(i int) int { return 7340 + 10*i },
		// An alert's own templates, which Prometheus fills in.
		"label":    func(name string) string { return "{{ $labels." + name + " }}" },
		"value":    func() string { return "{{ $value | humanize }}" },
		"duration": func() string { return "{{ $value | humanizeDuration }}" },
	}).ParseFS(templates, "generate/"+file)
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	err = t.Execute(&b, s)
	return b.Bytes(), err
}
