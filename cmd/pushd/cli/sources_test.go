package cli

import (
	"regexp"
	"strings"
	"testing"
)

func TestSourcesAreListedWithTheirLastRejection(t *testing.T) {
	serveJSON(t, `{"missing":["n3"],"sources":[{"name":"shop","scheme":"github","topic":"in","secrets":2,"rejected":7,"last_rejection":{"node":"n2","detail":"a\nb"}},{"name":"calm"}]}`)
	out, talk, _ := runWithInput("", "sources")
	if !regexp.MustCompile(`^NAME .*\nshop +github +in +2 +7 +\S+ on n2: a\\nb\ncalm +0 +0 +-\n$`).MatchString(out) || !strings.Contains(talk, "n3") {
		t.Errorf("got %q and %q, want two rows and a warning about n3", out, talk)
	}
}

func TestRejectionsNameTheirSources(t *testing.T) {
	serveJSON(t, `{"rejections":[{"source":"shop","topic":"a","code":"one"},{"source":"bank","topic":"b","code":"two"},{"topic":"c","code":"three"}]}`)
	for flags, want := range map[string]string{"--source shop": `CODE +SOURCE +DETAIL\n.* one +shop *\n$`, "--topic b": `DETAIL\n.* two +bank *\n$`, "--topic c": `CODE +DETAIL\n.* three *\n$`} {
		if out, _, _ := runWithInput("", "rejections "+flags); !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("%s: got %q, want %s", flags, out, want)
		}
	}
}

func TestAnIPv6AddressWithAPortNeedsBrackets(t *testing.T) {
	for flag, want := range map[string]string{
		"--advertise-addr=fd00::5:7342": "write [fd00::5]:7342 if it ends with the port, or [fd00::5:7342] if not", "--advertise-addr=fd00::5:17342": "[fd00::5]:17342",
		"--join=fd00::5:7342": "[fd00::5]:7342", "--client-addr=::1:7340": "[::1]:7340",
		"--advertise-addr=[fd00::5:7342]": "", "--advertise-addr=[fd00::5]:7342": "", "--advertise-addr=fd00::5:1": "", "--advertise-addr=fd00::7342": "", "--advertise-addr=fd00:1:2:3:4:5:6:7342": "",
	} {
		if code, _, talk := pushd("", "config", "check", flag); (code == exitOK) != (want == "") || !strings.Contains(talk, want) {
			t.Errorf("%s: got %d, %s, want %q", flag, code, talk, want)
		}
	}
}
