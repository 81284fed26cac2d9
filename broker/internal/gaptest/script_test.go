package gaptest

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/paging"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/internode"
)

// TestScripts runs the worked cases. The oracle checks them too.
func TestScripts(t *testing.T) {
	paths, err := filepath.Glob(cmp.Or(os.Getenv("PUSHD_SCRIPT"), "testdata/*.txt"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("got the scripts %v, %v, want some", paths, err)
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			commands := slices.DeleteFunc(strings.Split(strings.TrimSuffix(string(text), "\n"), "\n"), func(line string) bool { return strings.HasPrefix(line, outputMark) })
			if got, v := run(t, commands); v != nil {
				t.Errorf("%v\n%s", v, got)
			} else if got != string(text) {
				t.Errorf("got other output than %s has:\n%s", path, got)
			}
		})
	}
}

const outputMark = "> "

// violation ends a script. Its kind is one of those in the package comment.
type violation struct{ kind, detail string }

func (v *violation) Error() string { return "WRONG: " + v.kind + ": " + v.detail }

func fail(kind, format string, args ...any) { panic(&violation{kind, fmt.Sprintf(format, args...)}) }

func must(err error) {
	if err != nil {
		fail("error", "%v", err)
	}
}

// run executes commands on a new cluster, up to the first violation. It returns them with their output.
func run(t *testing.T, commands []string) (transcript string, v *violation) {
	dir, err := os.MkdirTemp("/dev/shm", "gaptest") // sealing and snapshots sync their files
	if err != nil {
		dir = t.TempDir()
	}
	defer os.RemoveAll(dir)
	var out strings.Builder
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2026, 1, 1, 0, 0, 0, 1000, time.UTC)))
		w := &world{cluster: newCluster(dir), dir: dir, t: t, subscribers: map[string]*subscriber{}}
		defer w.close()
		for _, line := range commands {
			w.mu.Lock() // orders the last command before the background work that a timer starts
			w.output = nil
			w.mu.Unlock()
			v = w.try(line)
			out.WriteString(line + "\n")
			for _, text := range w.output {
				out.WriteString(outputMark + text + "\n")
			}
			if v != nil {
				return
			}
		}
	})
	return out.String(), v
}

func (w *world) print(format string, args ...any) {
	w.output = append(w.output, fmt.Sprintf(format, args...))
}

func (w *world) try(line string) (v *violation) {
	defer func() {
		if r := recover(); r != nil {
			if v, _ = r.(*violation); v == nil {
				panic(r)
			}
		}
	}()
	if line != "" && line[0] != '#' {
		w.execute(line)
	}
	return w.truth.broken
}

// arguments are the words of a command after its name.
type arguments struct{ words, options []string }

var rangePattern = regexp.MustCompile(`\{(\d+)\.\.(\d+)\}`)

func parse(words []string) (a arguments) {
	for _, word := range words {
		if strings.Contains(word, "=") {
			a.options = append(a.options, word)
		} else if n, err := strconv.Atoi(word[1:]); word[0] == 'x' && err == nil && len(a.words) > 0 {
			a.words = append(a.words, slices.Repeat(a.words[len(a.words)-1:], n-1)...)
		} else if m := rangePattern.FindStringSubmatch(word); m != nil {
			from, to := number(m[1]), number(m[2])
			for i := range max(from, to) - min(from, to) + 1 {
				a.words = append(a.words, strings.Replace(word, m[0], strconv.Itoa(from+i*cmp.Compare(to, from)), 1))
			}
		} else {
			a.words = append(a.words, word)
		}
	}
	return a
}

func (a arguments) option(name, otherwise string) string {
	for _, o := range a.options {
		if value, ok := strings.CutPrefix(o, name+"="); ok {
			return value
		}
	}
	return otherwise
}

func selectors(words []string) []protocol.Selector {
	list, err := protocol.ParseSelectors(words)
	must(err)
	return list
}

func duration(text string) time.Duration {
	d, err := time.ParseDuration(text)
	must(err)
	return d
}

func (w *world) execute(line string) {
	defer synctest.Wait()
	words := strings.Fields(line)
	switch name, a := words[0], parse(words[1:]); name {
	case "publish":
		w.publish(a.words)
	case "delete":
		w.delete(a.words[0])
	case "purge":
		for _, topic := range a.words {
			w.purge(topic)
		}
	case "policy":
		w.setPolicy(protocol.Policy{Pattern: a.words[0], MaxEvents: uint64(number(a.option("max-events", "0"))), MaxAge: a.option("max-age", ""), WhenFull: a.option("when-full", "")})
	case "upgrade":
		w.propagate(w.change(catalog.Upgrade{Protocol: internode.Protocol}))
	case "age":
		w.aged.Add(int64(duration(a.words[0])))
	case "wait":
		time.Sleep(duration(a.words[0]))
	case "miss-pages":
		w.t.Cleanup(paging.ForceMisses(w.dir, uint64(number(a.words[0]))))
	case "scan":
		w.scan()
	case "roll":
		w.roll()
	case "split":
		w.splitTo(number(a.words[0]))
	case "watch":
		w.watch(selectors(a.words))
	case "subscribe":
		w.subscribe(a.words[0], a.words[1], selectors(a.words[2:]), a.options)
	case "select", "copy", "add", "poll", "stream", "drain":
		if s := w.subscribers[a.words[0]]; s != nil {
			w.executeAs(s, name, a)
		}
	default:
		if !w.executeForConsumer(name, a) {
			w.executeOn(w.node(a.words[0]), name, a)
		}
	}
}

func (w *world) node(name string) *node {
	if w.nodes[name] == nil {
		fail("error", "unknown node %q", name)
	}
	return w.nodes[name]
}

func (w *world) executeOn(n *node, name string, a arguments) {
	switch name {
	case "skew":
		n.skew.Store(int64(duration(a.words[1])))
	case "pause":
		n.pause()
	case "apply":
		w.apply(n, number(a.words[1]))
	case "resume":
		n.resume()
	case "elect":
		w.elect(n)
	case "run-ahead":
		w.runAhead(n)
	case "restart":
		w.restart(n)
	case "install":
		w.install(n)
	case "lose-quorum":
		w.loseQuorum(n)
	default:
		fail("error", "unknown command %q", name)
	}
}

func (w *world) executeAs(s *subscriber, name string, a arguments) {
	switch name {
	case "select":
		s.selectors, s.changed = selectors(a.words[1:]), true
		return
	case "copy":
		w.subscribers[a.words[1]] = s.clone()
		return
	}
	q := request{node: w.node(a.words[1]), limit: number(a.option("limit", "100")), take: number(a.option("take", "0")), streaming: name == "stream"}
	switch name {
	case "add":
		for _, added := range selectors(a.words[2:]) {
			s.selectors, s.changed = append(slices.Clone(s.selectors), added), true
			s.read(q)
		}
	case "drain":
		if w.heal(); a.option("busy", "") != "" {
			s.outrun(q, a.option("busy", ""))
		}
		s.drain(q)
	default:
		s.read(q)
	}
	if a.option("print", "") == "count" {
		w.output = summary(w.output)
	}
}

// summary replaces the lines of events by their number.
func summary(lines []string) []string {
	others := slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return !strings.HasPrefix(line, "gap ") && !strings.HasPrefix(line, "error ") })
	return append(others, fmt.Sprint(len(lines)-len(others), " events"))
}
