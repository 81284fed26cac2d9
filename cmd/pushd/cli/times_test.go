package cli

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// timedLists has one row of every list that prints a time. Each AT stands for the same instant.
const timedLists = `{"topic":"a","offset":1,"time":AT,
	"attempts":[{"time":AT}], "connections":[{"since":AT}], "devices":[{"created":AT}], "members":[{"since":AT}],
	"events":[{"topic":"a","offset":1,"time":AT,"next_attempt":AT}], "rejections":[{"time":AT}],
	"revocations":[{"sub":"ann","before":AT,"until":AT}], "sources":[{"last_rejection":{"time":AT}}],
	"scheduled":[{"topic":"a","schedule_key":"k","due":AT}]}`

var anyTime = regexp.MustCompile(`\S*\d\d:\d\d:\d\d\S*`)

// inTokyo runs a command in its own process, because a process reads its time zone once.
func inTokyo(t *testing.T, line string) string {
	t.Helper()
	command := exec.Command("pushctl", strings.Fields(line)...)
	command.Env = append(os.Environ(), "TZ=Asia/Tokyo")
	out, err := command.CombinedOutput()
	if err != nil {
		t.Errorf("%s: %v: %s", line, err, out)
	}
	return string(out)
}

func TestEveryTimeInATableHasItsDateAndZone(t *testing.T) {
	const sent, want = `"2027-01-01T05:45:22.184+09:00"`, "2026-12-31T20:45:22Z"
	wantTimes := func(line string, times int) {
		t.Helper()
		out := inTokyo(t, line)
		if got := anyTime.FindAllString(out, -1); !slices.Equal(got, slices.Repeat([]string{want}, times)) {
			t.Errorf("%s: got %q, want %s %d times", line, out, want, times)
		}
	}
	serveJSON(t, strings.ReplaceAll(timedLists, "AT", sent))
	for line, times := range map[string]int{
		"webhooks attempts wh_1": 1, "webhooks dead-letters wh_1": 1, "consumers dead-letters jobs": 1, "consumers events jobs": 2,
		"connections": 1, "rejections": 1, "sources": 1, "devices a": 1, "presence a": 1, "token revocations": 2,
		"scheduled": 1, "publish a x": 1,
	} {
		wantTimes(line, times)
	}
	if out := inTokyo(t, "webhooks attempts wh_1 -o json"); !strings.Contains(out, sent) {
		t.Errorf("got %s, want the server's %s", out, sent)
	}
	serveJSON(t, `{"topic":"a","schedule_key":"k","due":`+sent+`}`)
	wantTimes("publish a x --delay 1h", 1)
}

func TestTablesOfFilesFormatTimesAlike(t *testing.T) {
	at := time.Date(2027, 1, 1, 5, 45, 22, 184e6, time.FixedZone("Asia/Tokyo", 9*60*60))
	const want = "2026-12-31T20:45:22Z"
	if got := (topicOfSnapshot{Events: 1, Newest: at}).cells(); !slices.Contains(got, want) {
		t.Errorf("snapshot inspect: got %q, want %s", got, want)
	}
	if got := orNone(at); got != want {
		t.Errorf("recover: got %q, want %s", got, want)
	}
}

func TestAttemptsSayWhatMayBeMissing(t *testing.T) {
	for fields, want := range map[string]string{
		`"incomplete":true,"complete_since":"2027-01-01T05:45:22.184Z"`: "attempts before 2027-01-01T05:45:23Z may be missing",
		`"incomplete":true`:                       "attempts may be missing: a node did not respond",
		`"complete_since":"2027-01-01T05:45:22Z"`: "",
	} {
		serveJSON(t, `{"attempts":[],`+fields+`}`)
		_, talk, _ := runWithInput("", "webhooks attempts wh_1")
		if !strings.Contains(talk, want) || (talk == "") != (want == "") {
			t.Errorf("%s: got %q, want %q", fields, talk, want)
		}
	}
}
