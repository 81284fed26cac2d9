//go:build ci

package clients

import (
	"fmt"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// consoleFunction is a function in one of the console's files.
type consoleFunction struct {
	file        string
	start, end  int
	description string
	optional    bool // it matches failurePath
}

func (f consoleFunction) contains(inner consoleFunction) bool {
	return f.file == inner.file && f.start <= inner.start && inner.end <= f.end
}

// coverage says which functions have run in a tab. The browser omits those inside a function that has not run.
type coverage map[consoleFunction]bool

// failurePath is what a function of the console looks like that runs only if something goes wrong, or after some time.
var failurePath = regexp.MustCompile(`^(\(err\)|onGap|onError|hidesNotice)`)

func (u *consoleUser) coverage() coverage {
	u.t.Helper()
	var profile struct {
		Result []struct {
			URL       string
			Functions []struct {
				FunctionName string
				Ranges       []struct{ StartOffset, EndOffset, Count int }
			}
		}
	}
	err := u.tab.Call("Profiler.takePreciseCoverage", nil, &profile)
	if err != nil {
		u.t.Fatal(err)
	}
	covered, files := coverage{}, 0
	for _, script := range profile.Result {
		if !strings.Contains(script.URL, "/console/") || !strings.HasSuffix(script.URL, ".js") {
			continue
		}
		files++
		name := path.Base(script.URL)
		text, err := os.ReadFile("../../edge/console/" + name)
		if err != nil {
			u.t.Fatal(err)
		}
		source := []rune(string(text)) // the browser counts characters
		for _, f := range script.Functions {
			body := f.Ranges[0]
			first, _, _ := strings.Cut(string(source[body.StartOffset:]), "\n")
			line := 1 + strings.Count(string(source[:body.StartOffset]), "\n")
			description := fmt.Sprintf("%s:%d: %s", name, line, first)
			covered[consoleFunction{name, body.StartOffset, body.EndOffset, description, failurePath.MatchString(f.FunctionName + first)}] = body.Count > 0
		}
	}
	if files < 10 {
		u.t.Errorf("the browser tells of %d of the console's files, want all", files)
	}
	return covered
}

// neverRun lists the functions that have run in no tab, except failure paths and the functions inside them. What such a
// function does is behind a control that was never shown.
func neverRun(tabs ...coverage) (idle []string) {
	all := coverage{}
	for _, tab := range tabs {
		for f, ran := range tab {
			all[f] = all[f] || ran
		}
	}
	functions := slices.Collect(maps.Keys(all))
	for f, ran := range all {
		excuses := func(outer consoleFunction) bool { return outer.optional && outer.contains(f) }
		if !ran && !slices.ContainsFunc(functions, excuses) {
			idle = append(idle, f.description)
		}
	}
	slices.Sort(idle)
	return idle
}

func TestAnIdleInnerFunctionIsReportedWhicheverTabRunsTheOuterOne(t *testing.T) {
	for _, optional := range []bool{false, true} {
		outer := consoleFunction{"a.js", 0, 100, "outer", optional}
		inner := consoleFunction{"a.js", 10, 20, "inner", false}
		entered, skipped := coverage{outer: true, inner: false}, coverage{outer: false}
		want := []string{"inner"}
		if optional {
			want = nil
		}
		for _, tabs := range [][]coverage{{entered, skipped}, {skipped, entered}, {entered, entered}} {
			if got := neverRun(tabs...); !slices.Equal(got, want) {
				t.Errorf("%v: got %q, want %q", tabs, got, want)
			}
		}
		if got := neverRun(coverage{outer: true, inner: true}, entered); len(got) > 0 {
			t.Errorf("got %q, although one tab has run every function", got)
		}
	}
}
