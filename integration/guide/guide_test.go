//go:build ci

package guide

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/goccy/go-yaml"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/npm"
	"github.com/pushd/pushd/integration/internal/proxy"
	"github.com/pushd/pushd/integration/tool"
)

// TestTheGuidesCodeWorks runs every code block of README.md and of the guide, in their order, on a cluster of three
// nodes. Comments in front of a block say more:
//
//	<!-- norun: REASON -->    the block is not run
//	<!-- needs: PROGRAM -->   it is run where the program is installed
//	<!-- file: NAME -->       it is saved, for later blocks; a program reaches its nodes with a round trip of 40 ms
//	<!-- background -->       it runs until the page ends; later blocks begin when it has said something,
//	<!-- background: CMD -->  or when CMD succeeds
//
// Others are steps of their own: <!-- browser: URL --> opens a page, <!-- shows: TEXT --> waits for text in it, or in
// what the page's commands print, <!-- when: CMD --> until CMD succeeds, and <!-- own nodes --> at the beginning means that the page starts its nodes itself.
// <!-- npm packages --> installs the client's development dependencies, such as React.
// <!-- npm packages of: NAME --> installs the client, and the packages of the project testdata/NAME.
// <!-- python packages --> selects the Python of make deps, which has aiohttp, FastAPI and uvicorn.
// A block of text or JSON directly after commands is what they print; … stands for anything.
func TestTheGuidesCodeWorks(t *testing.T) {
	t.Parallel()
	harness.NotShort(t)
	for _, name := range []string{"curl", "node", "python3"} {
		tool.Find(t, name)
	}
	files, err := filepath.Glob("../../cmd/pushd/docs/*.md")
	if err != nil || len(files) < 30 {
		t.Fatalf("got %d pages (%v), want all", len(files), err)
	}
	root := guideRoot(t)
	cluster := guideCluster(t)
	b := browser.Start(t)
	t.Run("pages", func(t *testing.T) { // the cluster ends after them
		for _, file := range append(files, "../../README.md") {
			name := strings.TrimSuffix(filepath.Base(file), ".md")
			if file == "../../README.md" {
				name = "project"
			}
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				p := newGuidePage(t, file, filepath.Join(root, name))
				p.browser, p.offset = b, cluster
				p.run()
				p.wantMetrics()
			})
		}
	})
}

// guideRoot makes a folder for pages, in which they find the commands and the JavaScript, Python and Go clients.
func guideRoot(t *testing.T) string {
	t.Helper()
	root := t.TempDir()
	repository, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	for link, to := range map[string]string{"bin/pushd": harness.Binary, "bin/pushctl": harness.Binary, "node_modules/@pushd/client": filepath.Join(repository, "protocol/js")} {
		link = filepath.Join(root, link)
		if err := os.MkdirAll(filepath.Dir(link), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(to, link); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.CopyFS(filepath.Join(root, "site-packages", "pushd"), os.DirFS(filepath.Join(harness.PythonDir, "pushd"))); err != nil {
		t.Fatal(err)
	}
	harness.CopyFiles(t, "../..", root, "go.mod", "go.sum")
	module, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	text := strings.Replace(string(module), "module github.com/pushd/pushd", "module guide", 1) +
		"\nrequire github.com/pushd/pushd v0.0.0\nreplace github.com/pushd/pushd => " + repository + "\n"
	harness.WriteFile(t, filepath.Join(root, "go.mod"), text)
	harness.WriteFile(t, filepath.Join(root, ".curlrc"), "silent\nshow-error\nfail-with-body\nretry = 5\n")
	return root
}

// guideCluster starts three nodes that are as those of the guide, and returns what is added to their ports.
func guideCluster(t *testing.T) int {
	t.Helper()
	offset := harness.FreeOffset(t)
	var nodes []*harness.Process
	for i := range 3 {
		args := harness.OpenFlags
		if i > 0 {
			args = append([]string{"join", nodes[0].Gossip}, args...)
		}
		p := harness.NewNode(t, fmt.Sprint("n", i+1), args...)
		for j, addr := range []*string{&p.Client, &p.Peer, &p.Gossip} {
			*addr = fmt.Sprint("127.0.0.1:", 7340+offset+10*i+j)
		}
		p.Serve()
		nodes = append(nodes, p)
	}
	for _, p := range nodes {
		p.WaitReplicas(3)
	}
	return offset
}

// guidePage is a page whose code runs.
type guidePage struct {
	t       *testing.T
	file    string
	dir     string
	text    string
	path    string            // put before PATH
	offset  int               // added to the ports of nodes
	ports   map[string]string // free ones in place of those that the page uses for other servers
	browser *browser.Browser
	tab     *browser.DevTab // the last one that was opened
	outputs []*harness.Transcript
	said    chan struct{} // something was printed
}

func newGuidePage(t *testing.T, file, dir string) *guidePage {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("../bin", filepath.Join(dir, "bin")); err != nil {
		t.Fatal(err)
	}
	p := &guidePage{t: t, file: file, dir: dir, text: string(text), ports: map[string]string{}, said: make(chan struct{}, 1)}
	return p
}

var (
	// guideStep is a comment or a code block, and whatever stands between it and the step before.
	guideStep = regexp.MustCompile("(?ms)^<!-- ([a-z ]+?)(?:: (.*?))? -->$|^```(\\w*)\n(.*?)^```$")
	nodePort  = regexp.MustCompile(`\b73[4-9]\d\b`)
	otherPort = regexp.MustCompile(`\b(4318|8000|900\d)\b`)
	addedPort = regexp.MustCompile(`--port-offset[ =](\d+)`)
)

// run takes the steps of the page.
func (p *guidePage) run() {
	notes := map[string]string{}
	var last *harness.Transcript // what the block before has printed, if nothing but white space stands between
	end := 0
	steps := guideStep.FindAllStringSubmatchIndex(p.text, -1)
	for i, at := range steps {
		if strings.TrimSpace(p.text[end:at[0]]) != "" {
			last = nil
		}
		end = at[1]
		part := func(n int) string {
			if at[2*n] < 0 {
				return ""
			}
			return p.text[at[2*n]:at[2*n+1]]
		}
		where := fmt.Sprintf("%s:%d", filepath.Base(p.file), 1+strings.Count(p.text[:at[0]], "\n"))
		switch note := part(1); note {
		case "":
			refusal := i+1 < len(steps) && strings.Contains(p.text[steps[i+1][0]:steps[i+1][1]], `"status":4`)
			last = p.block(where, part(3), part(4), notes, last, refusal)
			notes = map[string]string{}
		case "own nodes":
			p.offset = harness.FreeOffset(p.t)
		case "npm packages":
			npm.InstallPackages(p.t, p.dir)
		case "npm packages of":
			installPackagesOf(p.t, part(2), p.dir)
		case "python packages":
			p.path = filepath.Dir(tool.Find(p.t, filepath.Join(tool.PythonBin(), "uvicorn"))) + string(os.PathListSeparator)
		case "browser":
			p.tab = p.browser.OpenPage(p.t, p.local(part(2)))
		case "shows":
			p.wantShown(where, part(2))
		case "when":
			waiter := &harness.Process{T: p.t, Name: where, Stderr: &harness.TailBuffer{}}
			waiter.Wait(part(2), func() error { return p.command(part(2), &harness.Transcript{Said: p.said}).Run() })
		case "norun", "needs", "file", "background":
			notes[note] = part(2)
		default:
			p.t.Errorf("%s: there is no note %q", where, note)
		}
	}
}

// removedNames matches the section of a release's notes that lists what no longer exists.
var removedNames = regexp.MustCompile(`(?s)\n### Removed names\n.*?\n## `)

// wantMetrics checks that the metrics that the page names are there.
func (p *guidePage) wantMetrics() {
	text := strings.ReplaceAll(p.text, "`pushd_token`", "") // a cookie
	names := harness.MetricName.FindAllStringSubmatch(removedNames.ReplaceAllString(text, ""), -1)
	if names == nil || p.file == harness.OutboxGuide { // TestTheOutboxRelay checks that page against a relay
		return
	}
	p.shell(p.file, "pushctl publish metrics 1\npushctl subscribe metrics --after earliest --count 1", false) // some metrics begin with their first value
	waiter := &harness.Process{T: p.t, Name: p.file, Stderr: &harness.TailBuffer{}}
	waiter.Wait("its metrics", func() error {
		said := p.shell(p.file, "curl http://127.0.0.1:7340/metrics", false).String()
		for _, m := range names {
			if m[1] != "pushd_certificate_remaining_seconds" && m[1] != "pushd_peer_unreachable" && !strings.Contains(said, "# HELP "+m[1]+" ") { // those need TLS, or a fault
				return fmt.Errorf("%s is no metric", m[1])
			}
		}
		return nil
	})
}

// block runs or checks one code block. It returns the output of commands.
func (p *guidePage) block(where, lang, text string, notes map[string]string, last *harness.Transcript, refusal bool) *harness.Transcript {
	if reason, ok := notes["norun"]; ok {
		if reason == "" {
			p.t.Errorf("%s: norun without a reason", where)
		}
		p.t.Logf("%s is not run: %s", where, reason)
		return nil
	}
	if program := notes["needs"]; program != "" {
		if _, err := exec.LookPath(program); err != nil {
			if os.Getenv("CI") != "" {
				p.t.Errorf("%s: %v", where, err)
			}
			p.t.Logf("%s is not run: %v", where, err)
			return nil
		}
	}
	if name, ok := notes["file"]; ok {
		harness.WriteFile(p.t, filepath.Join(p.dir, name), p.distant(lang, p.local(text)))
		return nil
	}
	var err error
	switch lang {
	case "sh":
		if until, ok := notes["background"]; ok {
			return p.start(where, text, until)
		}
		return p.shell(where, text, refusal)
	case "text", "json":
		if last != nil {
			p.wantPrinted(where, last, text)
			return last
		}
		if lang == "json" {
			err = json.Unmarshal([]byte(text), new(any))
		}
	case "yaml":
		err = yaml.Unmarshal([]byte(text), new(any))
	case "": // a drawing
	default:
		p.t.Errorf("%s: a block of %s is neither saved nor marked", where, lang)
	}
	if err != nil {
		p.t.Errorf("%s: %v", where, err)
	}
	return nil
}

// distant puts a delay between a program and its nodes, which shows the races that loopback hides.
func (p *guidePage) distant(lang, text string) string {
	if !slices.Contains([]string{"js", "html", "go", "python"}, lang) {
		return text
	}
	for port := 7340 + p.offset; port <= 7360+p.offset; port += 10 {
		if node := fmt.Sprint("127.0.0.1:", port); strings.Contains(text, "http://"+node) {
			text = strings.ReplaceAll(text, "http://"+node, "http://"+proxy.Delay(p.t, node))
		}
	}
	return text
}

// local puts free ports in place of those that the guide names.
func (p *guidePage) local(text string) string {
	text = nodePort.ReplaceAllStringFunc(text, func(port string) string {
		n, _ := strconv.Atoi(port)
		return strconv.Itoa(n + p.offset)
	})
	text = addedPort.ReplaceAllStringFunc(text, func(flag string) string {
		n, _ := strconv.Atoi(addedPort.FindStringSubmatch(flag)[1])
		if gossip := n + 2; gossip >= harness.OffsetPorts {
			p.t.Errorf("%s: %s selects ports beyond the %d that a page has", p.file, flag, harness.OffsetPorts)
		}
		return fmt.Sprint("--port-offset ", n+p.offset)
	})
	return otherPort.ReplaceAllStringFunc(text, func(port string) string {
		if p.ports[port] == "" {
			_, p.ports[port], _ = strings.Cut(harness.FreeAddr(p.t), ":")
		}
		return p.ports[port]
	})
}

// command is a shell that runs a block in the page's folder. Variables that a block exports are there in later ones.
func (p *guidePage) command(text string, out *harness.Transcript) *exec.Cmd {
	cmd := exec.Command("sh", "-ec", "[ ! -f .variables ] || . ./.variables\n"+p.local(text)+"\nexport -p > .variables")
	cmd.Dir = p.dir
	root := filepath.Dir(p.dir)
	cmd.Env = append(os.Environ(), "PATH="+filepath.Join(root, "bin")+string(os.PathListSeparator)+p.path+os.Getenv("PATH"),
		"CURL_HOME="+root, "GOFLAGS="+os.Getenv("GOFLAGS")+" -mod=mod", fmt.Sprint("PUSHD_PORT_OFFSET=", p.offset),
		"PYTHONPATH="+filepath.Join(root, "site-packages"), "PYTHONUNBUFFERED=1",
		fmt.Sprint("PUSHD_SERVER=http://127.0.0.1:", 7340+p.offset))
	cmd.Stdout, cmd.Stderr = out, &out.Errors
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.WaitDelay = time.Second // for what a killed block's programs leave open
	return cmd
}

func (p *guidePage) shell(where, text string, refusal bool) *harness.Transcript {
	out := &harness.Transcript{Said: p.said}
	p.outputs = append(p.outputs, out)
	cmd := p.command(text, out)
	late := time.AfterFunc(harness.SlowWithin, func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) })
	err := cmd.Run()
	late.Stop()
	const refused = 22 // curl's exit code for a status of 400 and more
	if err != nil && !(refusal && cmd.ProcessState.ExitCode() == refused) {
		p.t.Errorf("%s: %v\n%s%s%s", where, err, p.local(text), out, &out.Errors)
	}
	return out
}

// start runs a block until the page ends, and waits until it is ready.
func (p *guidePage) start(where, text, until string) *harness.Transcript {
	out := &harness.Transcript{Said: p.said}
	p.outputs = append(p.outputs, out)
	cmd := p.command(text, out)
	if err := cmd.Start(); err != nil {
		p.t.Fatalf("%s: %v", where, err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = cmd.Wait()
	}()
	p.t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		<-ended
		if p.t.Failed() {
			p.t.Logf("%s has said:\n%s%s", where, out, &out.Errors)
		}
	})
	waiter := &harness.Process{T: p.t, Name: where, Stderr: &out.Errors, Exited: ended}
	waiter.WaitUpTo(harness.SlowWithin, "the command to be ready", func() error { // go run compiles first
		if until != "" {
			return p.command(until, &harness.Transcript{Said: p.said}).Run()
		}
		if out.String() == "" && out.Errors.String() == "" {
			return fmt.Errorf("it has said nothing")
		}
		return nil
	})
	return out
}

// wantPrinted waits until a command of the page has printed the text: the last one, or one in the background.
func (p *guidePage) wantPrinted(where string, last *harness.Transcript, text string) {
	p.t.Helper()
	want := harness.Pattern(p.local(text))
	for late := time.After(harness.SlowWithin); ; {
		for _, o := range p.outputs {
			if o.Has(want) {
				return
			}
		}
		select {
		case <-p.said:
		case <-late:
			p.t.Fatalf("%s: got\n%s\nwant\n%s", where, last, text)
		}
	}
}

// wantShown waits for a text in the page that is open in the browser, or else in what commands print.
func (p *guidePage) wantShown(where, text string) {
	p.t.Helper()
	if p.tab == nil {
		p.wantPrinted(where, p.outputs[len(p.outputs)-1], text)
		return
	}
	if err := p.tab.WaitFor(text); err != nil {
		p.t.Errorf("%s: the browser does not show %q: %v", where, text, err)
	}
}
