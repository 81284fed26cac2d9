package integration

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

const module = "github.com/pushd/pushd/"

const (
	maxFileLines     = 500
	maxFunctionLines = 60
	maxDocLines      = 60
)

// mayImport is the import table of the design: what a package may use of ours.
var mayImport = map[string][]string{
	"protocol":                      nil,
	"protocol/wire":                 {"protocol"},
	"protocol/input":                nil,
	"protocol/retention":            {"protocol"},
	"protocol/internode":            nil,
	"integration/witness":           {"protocol", "protocol/wire", "protocol/client", "integration/oracle"},
	"protocol/js":                   nil,
	"raftstore":                     {"raftstore/disk", "raftstore/wal"},
	"raftstore/wal":                 {"raftstore/disk"},
	"raftstore/disk":                nil,
	"raftstore/disk/memdisk":        {"raftstore/disk"},
	"protocol/client":               {"protocol", "protocol/wire"},
	"cluster":                       {"protocol", "protocol/wire", "cluster/peer", "cluster/placement"},
	"cluster/peer":                  {"protocol", "protocol/wire"},
	"cluster/presence":              {"protocol", "protocol/wire", "cluster", "cluster/peer"},
	"cluster/placement":             nil,
	"broker":                        {"protocol", "protocol/wire", "broker/catalog", "broker/command", "broker/consumer", "broker/dedupe", "broker/feed", "broker/leaders", "broker/matching", "broker/segment", "broker/topics", "broker/internal/replica", "broker/internal/subscriber"},
	"broker/internal/subscriber":    {"protocol", "protocol/wire", "broker/catalog", "broker/command", "broker/consumer", "broker/feed", "broker/leaders", "broker/matching", "broker/segment", "broker/topics", "broker/internal/replica"},
	"broker/internal/paging":        nil,
	"broker/internal/replica":       {"broker/internal/paging", "protocol", "protocol/wire", "broker/catalog", "broker/command", "broker/consumer", "broker/dedupe", "broker/feed", "broker/matching", "broker/segment", "broker/topics", "protocol/retention"},
	"broker/internal/signing":       {"protocol"},
	"broker/internal/egress":        {"protocol"},
	"broker/internal/progress":      {"protocol", "broker/consumer", "broker/segment"},
	"broker/internal/pulls":         {"protocol", "protocol/wire", "broker", "broker/catalog"},
	"broker/internal/gaptest":       {"protocol", "protocol/wire", "broker", "broker/catalog", "broker/command", "broker/consumer"},
	"broker/catalog":                {"protocol", "protocol/retention", "protocol/wire", "broker/matching"},
	"broker/command":                {"protocol", "protocol/wire", "broker/catalog", "broker/consumer"},
	"broker/consumer":               {"protocol", "protocol/wire"},
	"broker/dedupe":                 {"protocol", "protocol/wire", "broker/command"},
	"broker/topics":                 {"protocol", "protocol/wire", "broker/catalog", "broker/segment", "broker/matching"},
	"broker/feed":                   {"protocol", "protocol/wire", "broker/matching", "broker/segment", "broker/catalog"},
	"broker/leaders":                {"protocol", "protocol/wire", "broker/catalog"},
	"broker/matching":               {"protocol", "protocol/wire"},
	"broker/segment":                {"protocol", "protocol/wire", "broker/internal/paging"},
	"broker/webhook":                {"protocol", "protocol/retention", "protocol/wire", "broker", "broker/catalog", "broker/consumer", "broker/matching", "broker/internal/signing", "broker/internal/egress", "broker/internal/progress", "broker/internal/pulls"},
	"edge":                          {"protocol", "protocol/wire", "broker", "broker/catalog", "edge/access", "edge/api", "edge/auth", "edge/compress", "edge/encoding", "edge/http1", "edge/http2", "edge/internal/fanout", "edge/internal/httpconn", "edge/internal/loop", "edge/internal/metrics", "edge/internal/native", "edge/internal/poll", "edge/internal/post", "edge/internal/session", "edge/internal/socket", "edge/internal/sse", "edge/limits", "edge/netpoll", "edge/proxyproto", "edge/query", "edge/schedule", "edge/stats", "edge/websocket", "edge/internal/multi", "edge/internal/admission"},
	"edge/internal/admission":       nil,
	"edge/internal/loop":            {"edge/limits", "edge/netpoll", "edge/schedule", "protocol", "edge/internal/admission"},
	"edge/internal/metrics":         {"protocol", "protocol/wire", "edge/limits"},
	"edge/internal/fanout":          {"protocol", "protocol/wire", "broker", "edge/encoding", "edge/internal/loop", "edge/internal/metrics", "broker/catalog"},
	"edge/internal/session":         {"protocol", "protocol/wire", "broker", "edge/access", "edge/api", "edge/auth", "edge/encoding", "edge/internal/fanout", "edge/internal/loop", "edge/internal/metrics", "edge/limits", "edge/query", "edge/internal/admission"},
	"edge/internal/httpconn":        {"protocol", "edge/api", "edge/auth", "edge/http1", "edge/internal/loop", "edge/internal/metrics", "edge/limits", "edge/schedule", "edge/internal/admission"},
	"edge/internal/post":            {"protocol", "protocol/wire", "broker", "edge/api", "edge/auth", "edge/http1", "edge/internal/httpconn", "edge/internal/loop", "edge/internal/session"},
	"edge/internal/poll":            {"protocol", "protocol/wire", "broker", "edge/access", "edge/api", "edge/compress", "edge/encoding", "edge/http1", "edge/internal/httpconn", "edge/internal/loop", "edge/internal/pollhead", "edge/internal/session", "edge/query"},
	"edge/internal/sse":             {"protocol", "protocol/wire", "edge/access", "edge/api", "edge/auth", "edge/encoding", "edge/internal/httpconn", "edge/internal/loop", "edge/internal/session", "edge/query"},
	"edge/internal/socket":          {"protocol", "protocol/wire", "broker", "edge/api", "edge/encoding", "edge/http1", "edge/internal/httpconn", "edge/internal/loop", "edge/internal/metrics", "edge/internal/session", "edge/limits", "edge/query", "edge/schedule", "edge/websocket", "edge/internal/admission"},
	"edge/internal/native":          {"protocol", "protocol/wire", "broker", "edge/api", "edge/encoding", "edge/internal/session", "edge/internal/socket", "edge/query", "edge/websocket"},
	"edge/internal/edgetest":        {"protocol", "protocol/wire", "broker", "edge/internal/loop", "edge/limits", "edge/netpoll"},
	"edge/access":                   {"protocol", "protocol/wire", "edge/api", "edge/auth", "edge/limits", "edge/query"},
	"edge/api":                      {"protocol", "protocol/retention", "protocol/js", "protocol/wire", "broker", "edge/auth", "edge/console"},
	"edge/auth":                     {"protocol", "protocol/wire"},
	"edge/encoding":                 {"protocol", "protocol/wire", "broker", "edge/websocket"},
	"edge/http1":                    {"protocol"},
	"edge/http2":                    nil,
	"edge/internal/pollhead":        {"protocol", "protocol/wire"},
	"edge/limits":                   {"protocol", "edge/auth"},
	"edge/netpoll":                  nil,
	"edge/proxyproto":               nil,
	"edge/query":                    {"protocol", "protocol/wire", "edge/api", "edge/auth", "edge/http1", "edge/internal/pollhead", "broker"},
	"edge/schedule":                 nil,
	"edge/stats":                    {"protocol", "broker", "edge/api"},
	"edge/websocket":                {"protocol", "protocol/wire"},
	"edge/compress":                 {"edge/api", "edge/http1"},
	"edge/console":                  nil,
	"cmd/pushd/node":                {"cmd/pushd/internal/clock", "cmd/pushd/internal/control", "cmd/pushd/internal/peercall", "cmd/pushd/internal/inbound", "cmd/pushd/internal/webpush", "protocol", "protocol/wire", "raftstore", "cluster", "cluster/peer", "cluster/presence", "cluster/placement", "broker", "broker/catalog", "broker/webhook", "edge", "edge/api", "edge/auth", "edge/proxyproto", "edge/stats", "cmd/pushd/datadir", "cmd/pushd/docs", "cmd/pushd/presencelog", "cmd/pushd/telemetry", "edge/pusher", "broker/segment"},
	"cmd/pushd/presencelog":         {"protocol", "protocol/wire", "cluster/presence", "broker", "broker/catalog"},
	"cmd/pushd/telemetry":           {"cmd/pushd/internal/inbound", "cmd/pushd/internal/webpush", "raftstore", "cluster/presence", "broker", "broker/webhook", "edge", "edge/pusher"},
	"cmd/pushd/datadir":             nil,
	"cmd/pushd/recovery":            {"protocol/wire", "raftstore", "cluster/placement", "broker", "broker/catalog", "cmd/pushd/datadir"},
	"cmd/pushd/docs":                nil,
	"cmd/pushd":                     {"cmd/pushd/cli"},
	"cmd/pushctl":                   {"cmd/pushd/cli"},
	"cmd/pushd/cli":                 {"cmd/pushd/internal/health", "cmd/pushd/internal/inbound", "cmd/pushd/internal/webpush", "protocol", "protocol/retention", "protocol/wire", "protocol/client", "cluster/peer", "edge/auth", "cmd/pushd/datadir", "cmd/pushd/docs", "cmd/pushd/node", "cmd/pushd/recovery", "cmd/pushd/internal/outbox", "edge/pusher"},
	"integration":                   {"protocol", "protocol/retention", "protocol/wire", "protocol/client", "cmd/pushd/node", "integration/memnet", "integration/netns", "integration/nemesis", "integration/oracle", "integration/internal/postgres", "integration/internal/pushservice"},
	"cmd/pushd/internal/inbound":    {"protocol", "protocol/wire", "broker", "edge/api"},
	"cmd/pushd/internal/webpush":    {"protocol", "protocol/retention", "protocol/wire", "broker", "broker/catalog", "broker/webhook", "edge/api", "edge/auth"},
	"cmd/pushd/internal/control":    {"protocol", "protocol/wire", "raftstore", "cluster", "cluster/peer", "cluster/placement", "broker", "broker/catalog", "cmd/pushd/datadir", "cmd/pushd/internal/clock", "cmd/pushd/internal/health", "cmd/pushd/internal/peercall"},
	"cmd/pushd/internal/peercall":   {"protocol", "cluster", "cluster/peer", "broker"},
	"cmd/pushd/internal/clock":      nil,
	"cmd/pushd/internal/health":     {"protocol"},
	"cmd/pushd/internal/outbox":     {"protocol", "protocol/client"},
	"edge/internal/multi":           {"protocol", "protocol/wire", "broker", "edge/access", "edge/api", "edge/encoding", "edge/internal/httpconn", "edge/internal/loop", "edge/internal/session", "edge/internal/sse", "edge/query"},
	"edge/pusher":                   {"protocol", "protocol/retention", "protocol/wire", "broker", "broker/catalog", "edge/api", "edge/encoding", "edge/internal/loop", "edge/internal/session", "edge/internal/socket", "edge/query", "edge/websocket"},
	"integration/internal/postgres": {"integration/tool"},
	"integration/jslint":            nil,
	"integration/nemesis":           nil,
	"integration/memnet":            nil,
	"integration/netns":             {"integration/tool"},
	"integration/oracle":            nil,
	"integration/tool":              nil,

	"integration/internal/pushservice": nil,
}

// forAll are the packages that any other may use. They import nothing of ours.
var forAll = []string{"protocol/input", "protocol/internode"}

// forTests are packages that tests of any package may use.
var forTests = []string{"protocol/client", "integration/witness", "edge/internal/edgetest", "edge/pusher", "integration/nemesis", "integration/memnet", "integration/oracle", "integration/tool", "raftstore/disk", "raftstore/disk/memdisk", "cmd/pushd/recovery"}

// longFunctions may pass the limit, each with its reason.
var longFunctions = map[string]string{}

// packageLines limits the source of packages whose parts would otherwise drift back into one.
var packageLines = map[string]int{"broker": 4500, "broker/internal/subscriber": 4500, "broker/internal/replica": 8300}

// source is one Go file of the repository, parsed.
type source struct {
	path string // slash-separated, below the root
	dir  string
	test bool
	file *ast.File
	fset *token.FileSet
}

func (s source) lines(n ast.Node) int {
	return s.fset.Position(n.End()).Line - s.fset.Position(n.Pos()).Line + 1
}

func sources(t *testing.T) []source {
	t.Helper()
	list, err := parsed()
	if err != nil || len(list) < 10 {
		t.Fatalf("reading the repository: %d files, %v", len(list), err)
	}
	return list
}

// parsed reads the sources once for all rules.
var parsed = sync.OnceValues(func() (out []source, err error) {
	root := os.DirFS("..")
	err = fs.WalkDir(root, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") {
			return err
		}
		if strings.HasPrefix(path, "integration/peers/") {
			return nil // a module of its own
		}
		text, err := fs.ReadFile(root, path)
		if err != nil {
			return err
		}
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, path, text, parser.ParseComments)
		out = append(out, source{path, filepath.ToSlash(filepath.Dir(path)), strings.HasSuffix(path, "_test.go"), file, fset})
		return err
	})
	return out, err
})

func TestPackagesImportOnlyWhatTheDesignAllows(t *testing.T) {
	for _, s := range sources(t) {
		allowed, known := mayImport[s.dir]
		if !known {
			t.Errorf("%s: package %s is not in the import table", s.path, s.dir)
			continue
		}
		for _, spec := range s.file.Imports {
			path, ours := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module)
			if !ours || path == s.dir || slices.Contains(forAll, path) || slices.Contains(allowed, path) || s.test && slices.Contains(forTests, path) {
				continue
			}
			t.Errorf("%s imports %s, which the import table does not allow to %s", s.path, path, s.dir)
		}
	}
}

func TestProtocolUsesTheStandardLibraryOnly(t *testing.T) {
	for _, s := range sources(t) {
		if s.dir != "protocol" || s.test {
			continue
		}
		for _, spec := range s.file.Imports {
			if path := strings.Trim(spec.Path.Value, `"`); strings.Contains(strings.Split(path, "/")[0], ".") {
				t.Errorf("%s imports %s", s.path, path)
			}
		}
	}
}

func TestFilesAndFunctionsStayShort(t *testing.T) {
	for _, s := range sources(t) {
		if n := s.fset.Position(s.file.FileEnd).Line; n > maxFileLines {
			t.Errorf("%s has %d lines, at most %d", s.path, n, maxFileLines)
		}
		for _, d := range s.file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok || f.Body == nil {
				continue
			}
			if n := s.lines(f); n > maxFunctionLines && longFunctions[s.dir+"."+f.Name.Name] == "" {
				t.Errorf("%s: func %s has %d lines, at most %d", s.path, f.Name.Name, n, maxFunctionLines)
			}
		}
	}
}

func TestDividedPackagesStaySmall(t *testing.T) {
	lines := map[string]int{}
	for _, s := range sources(t) {
		if !s.test {
			lines[s.dir] += s.fset.Position(s.file.FileEnd).Line
		}
	}
	for dir, limit := range packageLines {
		if n := lines[dir]; n == 0 || n >= limit {
			t.Errorf("%s has %d lines, want fewer than %d: move a part behind a package boundary", dir, n, limit)
		}
	}
}

func TestOnlyTestsProbeAReplica(t *testing.T) {
	for _, s := range sources(t) {
		if s.test || !strings.HasPrefix(s.dir, "broker") && !strings.HasPrefix(s.dir, "cmd/") {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			if sel, ok := n.(*ast.SelectorExpr); ok && sel.Sel.Name == "Probe" {
				t.Errorf("%s:%d uses the probe of a replica or a controller", s.path, s.fset.Position(n.Pos()).Line)
			}
			return true
		})
	}
}

func TestEveryPackageSaysWhatItIsIn60Lines(t *testing.T) {
	docs := map[string]int{}
	for _, s := range sources(t) {
		if s.test {
			continue
		}
		docs[s.dir] += 0
		if s.file.Doc != nil {
			docs[s.dir] += s.lines(s.file.Doc)
		}
	}
	for dir, lines := range docs {
		if lines == 0 || lines > maxDocLines {
			t.Errorf("%s: the package comment has %d lines, want 1 to %d", dir, lines, maxDocLines)
		}
	}
}

func TestNoPackageStartsWorkOnImport(t *testing.T) {
	for _, s := range sources(t) {
		for _, d := range s.file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv == nil && f.Name.Name == "init" {
				t.Errorf("%s has an init function", s.path)
			}
		}
	}
}

// needTools are the packages that run programs other than Go.
var needTools = []string{"integration/tool", "integration/netns", "integration/internal/postgres"}

// tier returns the build tag that keeps a test file out of make test, or "". The scripts look for the same line.
func (s source) tier() string {
	for _, tag := range []string{"ci", "release"} {
		if len(s.file.Comments) > 0 && s.file.Comments[0].List[0].Text == "//go:build "+tag {
			return tag
		}
	}
	return ""
}

func TestMakeTestNeedsOnlyGo(t *testing.T) {
	for _, s := range sources(t) {
		if !s.test || s.tier() != "" {
			continue
		}
		for _, spec := range s.file.Imports {
			if path := strings.TrimPrefix(strings.Trim(spec.Path.Value, `"`), module); slices.Contains(needTools, path) {
				t.Errorf("%s imports %s, so its first line must be //go:build ci", s.path, path)
			}
		}
		for _, group := range s.file.Comments {
			if line := group.List[0].Text; otherTierTag.MatchString(line) {
				t.Errorf("%s: no make target selects %q; put the tag alone on the first line", s.path, line)
			}
		}
	}
}

var otherTierTag = regexp.MustCompile(`^//go:build .*\b(ci|release)\b`)

func TestEverySkippedTestSaysWhy(t *testing.T) {
	for _, s := range sources(t) {
		ast.Inspect(s.file, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				return true
			}
			sel, ok := call.Fun.(*ast.SelectorExpr)
			if ok && (sel.Sel.Name == "SkipNow" || sel.Sel.Name == "Skip" && len(call.Args) == 0) {
				t.Errorf("%s:%d: a test is skipped without a reason", s.path, s.fset.Position(call.Pos()).Line)
			}
			return true
		})
	}
}

// TestTheRootHasOnlyWhatTheDesignNames keeps stray files, such as logs, from being committed there.
func TestTheRootHasOnlyWhatTheDesignNames(t *testing.T) {
	out, err := exec.Command("git", "-C", "..", "ls-tree", "--name-only", "HEAD").Output()
	if err != nil {
		t.Skipf("not a git checkout: %v", err)
	}
	allowed := []string{".ci", ".gitignore", "LICENSE", "Makefile", "README.md", "broker", "cluster", "cmd", "edge", "go.mod", "go.sum", "integration", "protocol", "raftstore"}
	for name := range strings.FieldsSeq(string(out)) {
		if !slices.Contains(allowed, name) {
			t.Errorf("%s does not belong into the root of the repository", name)
		}
	}
}
