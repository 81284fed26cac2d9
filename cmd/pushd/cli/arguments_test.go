package cli

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/pushd/pushd/cmd/pushd/internal/testfile"
)

func TestAnInspectionIsReadWholeOrRejectedWithThePlace(t *testing.T) {
	t.Chdir(t.TempDir())
	const one = `{"id":"a"}` + "\n"
	for _, c := range [][2]string{
		{"\ufeff" + one, ""},
		{testfile.PowerShell(one), ""},
		{one + `{"id":"b"}`, "more text after the JSON value at line 2"},
		{"{\"id\":\"a\",\r\n}", "trailing comma before '}' at line 2"},
		{"{\"id\":\"\xfc\"}", "not UTF-8"},
		{`{"id":1}`, "id is of type number"},
		{"", "it is empty"},
	} {
		testfile.Save(t, "n.json", c[0])
		in, err := readInspection("n.json")
		if (err == nil && in.ID == "a") != (c[1] == "") || !strings.Contains(fmt.Sprint(err), c[1]) {
			t.Errorf("%q: got id %q and error %v, want error %q", c[0], in.ID, err, c[1])
		}
	}
}

func TestACheckPrefersAFlagToTheEnvironment(t *testing.T) {
	ready := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprint(w, `{"status":"ready"}`) }))
	defer ready.Close()
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	t.Setenv("PUSHD_SERVER", other.URL)
	t.Setenv("PUSHD_HEALTH_ADDR", other.Listener.Addr().String())
	for _, flag := range []string{"--server", "--health-addr"} {
		if code, out, _ := pushd("", "check", "node", flag, ready.Listener.Addr().String()); code != exitOK {
			t.Errorf("%s: got %s, want OK", flag, out)
		}
	}
}

func TestClientFlagsAcceptDaysSizesAndLeadingZeros(t *testing.T) {
	t.Setenv("PUSHD_SERVER", startNode(t))
	out, talk, _ := runWithInput("", "policies set a --max-age 7d --max-events 010 --max-bytes 10MB")
	if want := "a 168h 10 10000000"; !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
		t.Errorf("got %s%s, want %s", out, talk, want)
	}
	t.Chdir(t.TempDir())
	mustPushd(t, "", "keygen", "key")
	token := mustPushd(t, "", "token", "--auth-hs256-key-file", "key", "--sub", "a", "--cap", "a=sub", "--ttl", "7d")
	payload, _ := base64.RawURLEncoding.DecodeString(strings.Split(token, ".")[1])
	var claims struct{ Exp, Iat int64 }
	if err := json.Unmarshal(payload, &claims); err != nil || claims.Exp-claims.Iat != 7*24*3600 {
		t.Errorf("got %s, %v, want a lifetime of 7 days", payload, err)
	}
}
