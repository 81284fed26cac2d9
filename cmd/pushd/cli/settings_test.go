package cli

import (
	"bytes"
	"encoding/json"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/cmd/pushd/internal/config"
	"github.com/pushd/pushd/cmd/pushd/internal/testfile"
)

func runWithInput(in, line string) (out, talk string, code int) {
	var stdout, stderr bytes.Buffer
	code = run(strings.Fields("pushctl "+line), strings.NewReader(in), &stdout, &stderr)
	return stdout.String(), stderr.String(), code
}

type settingCase struct {
	yaml, env, flags string
	dataIn           string // a directory that holds a node's data
	want             string // setting=value; "" if a node would not start
	problem          string // config check and agent fail with this
}

func runSettingCases(t *testing.T, cases []settingCase) {
	for _, c := range cases {
		t.Run("", func(t *testing.T) {
			t.Chdir(t.TempDir())
			t.Setenv("HOME", "/home/ann")
			if name, value, ok := strings.Cut(c.env, "="); ok {
				t.Setenv(name, value)
			}
			if c.dataIn != "" {
				testfile.Save(t, c.dataIn+"/node.json", "{}")
			}
			testfile.Save(t, "c.yaml", c.yaml)
			testfile.Save(t, "key", testfile.PowerShell("# key\n"+strings.Repeat("A", 43)+"=\n"))
			out, talk, code := runWithInput("", "config show -o json --config c.yaml "+c.flags)
			var shown struct{ Settings []config.ShownSetting }
			_ = json.Unmarshal([]byte(out), &shown)
			found := slices.ContainsFunc(shown.Settings, func(s config.ShownSetting) bool { return s.Name+"="+s.Value == c.want })
			if !found && (c.want != "" || code != exitUsage) {
				t.Errorf("%+q: show exits with %d, %s%v", c, code, talk, slices.DeleteFunc(shown.Settings, func(s config.ShownSetting) bool { return s.Origin == "default" }))
			}
			if _, talk, code = runWithInput("", "config check c.yaml "+c.flags); (code == exitOK) != (c.problem == "") || !strings.Contains(talk, c.problem) {
				t.Errorf("%+q: check exits with %d, %s", c, code, talk)
			}
			if code == exitUsage {
				wantAgentToRefuse(t, "--config c.yaml "+c.flags, c.problem)
			}
		})
	}
}

// wantAgentToRefuse gives the node a port that is taken, so that it exits even if it accepts its settings.
func wantAgentToRefuse(t *testing.T, flags, problem string) {
	t.Helper()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	if _, talk, code := runWithInput("", "agent --client-addr "+taken.Addr().String()+" "+flags); code != exitUsage || !strings.Contains(talk, problem) {
		t.Errorf("agent %s: got %d, %s, want 2 and %q", flags, code, talk, problem)
	}
}

func TestEveryWayToWriteAYAMLValueGivesThatValue(t *testing.T) {
	var cases []settingCase
	for _, yaml := range []string{
		"data_dir: >-\n  store\n", "data_dir: |\n  store\n", "data_dir:\n  store # here\n", "zone: &z store\ndata_dir: *z\n", "data_dir: !!str store",
		`{"data_dir": "st\u006fre"}`, "%YAML 1.2\n---\ndata_dir: 'store'\n...\n", "? data_dir\n: store\n", "<<: &d {data_dir: store}",
		"\ufeffdata_dir: store \r\n", testfile.PowerShell("# ü\ndata_dir: store\n"), "# \xfc\rdata_dir: store\r", "data_dir: ${NO_SUCH_NAME:-store}",
	} {
		cases = append(cases, settingCase{yaml: yaml, want: "data_dir=store"})
	}
	runSettingCases(t, cases)
}

func TestSettingsReadAlikeFromEverySource(t *testing.T) {
	runSettingCases(t, []settingCase{
		{yaml: "zone: 010", want: "zone=010"},
		{yaml: "partitions: 010", want: "partitions=10"},
		{env: "PUSHD_PARTITIONS=08\r", want: "partitions=8"},
		{flags: "--ws-deflate --partitions 010", want: "partitions=10"},
		{yaml: "ws_deflate: yes", flags: "--ws-deflate=off", want: "ws_deflate=false"},
		{env: "PUSHD_REPLACE_AFTER=7d", want: "replace_after=168h0m0s"},
		{yaml: "limits: {max_event_bytes: 1MB}", want: "limits.max_event_bytes=1000000"},
		{flags: "--min-free-mib 2GiB", want: "min_free_mib=2048"},
		{env: "PUSHD_ALLOW_ORIGIN=https://a.test/, https://*.b.test,", want: "allow_origin=https://a.test/,https://*.b.test"},
		{flags: "--join a:1 --join b:1,c:1", want: "join=a:1,b:1,c:1"},
		{yaml: "data_dir: ~/pushd", want: "data_dir=/home/ann/pushd"},
		{yaml: "data_dir: ${PUSHD_DATA}/pushd", env: "PUSHD_DATA=/var", want: "data_dir=/var/pushd"},
		{yaml: "auth_hs256_key_file: key\ncluster_key_file: key", env: "PUSHD_AUTH_HS256_KEY_FILE=", want: "auth_hs256_key_file=key"},
		{yaml: "data_dir: store", env: "PUSHD_DATA_DIR=", want: "data_dir=store"},
		{yaml: "ws_deflate: true", env: "PUSHD_WS_DEFLATE=", want: "ws_deflate=true"},
		{yaml: "webhook_proxy: http://u:pa$word@proxy:1", want: "webhook_proxy=http://u:xxxxx@proxy:1"},
		{env: "PUSHD_PORT=tcp://10.0.0.1:80", want: "port_offset=0"},
		{env: "PUSHD_TLS_SERVICE_HOST=10.0.0.1", want: "port_offset=0"},
		{yaml: "# a\r\n# b\r\n# c\r\nzonee: a\r\n", problem: "c.yaml:4"},
		{env: "PUSHD_IDLE_TIMEOUT=30", problem: `PUSHD_IDLE_TIMEOUT: "30" is not a duration`},
		{yaml: "limits:\n\tmax_readers: 1\n", problem: "not tabs"},
		{yaml: "allow_origin: *\n", problem: "quote a value"},
		{yaml: "client_addr: [::1]:7340\n", problem: "quote an IPv6"},
		{yaml: "otlp_endpoint: http://a.test/?key=k&b=c", want: "otlp_endpoint=http://a.test/?key=xxxxx&b=xxxxx"},
		{yaml: "otlp_endpoint: http://token@a.test/?token", want: "otlp_endpoint=http://xxxxx@a.test/?xxxxx"},
		{yaml: "otlp_endpoint: http://a.test/@team", want: "otlp_endpoint=http://a.test/@team"},
		{flags: "--auth-jwks-url https://issuer.example --auth-issuer a@b.test --auth-audience app --auth-audience-claim=", want: "auth_issuer=a@b.test"},
		{yaml: "zone: a", flags: "--zone b --zone=", want: "zone="},
		{flags: "--auth-role-no-split", problem: "--auth-role-no-split: this setting was removed"},
		{env: "PUSHD_AUTH_ROLE_NO_SPLIT=true", problem: "PUSHD_AUTH_ROLE_NO_SPLIT: this setting was removed"},
		{yaml: "auth_role_no_split: true", problem: "c.yaml:1: auth_role_no_split: this setting was removed"},
		{flags: "--join=", problem: "no gossip address"},
	})
}

func TestDoubtfulSettingsAreShownButRefused(t *testing.T) {
	runSettingCases(t, []settingCase{
		{yaml: "auth_hs256_key_file: key\nauth_audience: [web, app]", want: "auth_audience=web,app", problem: "c.yaml:2: auth_audience: this setting takes one value"},
		{yaml: "data_dir: ${NO_SUCH_NAME}/a", want: "data_dir=${NO_SUCH_NAME}/a", problem: "NO_SUCH_NAME is not set"},
		{yaml: "data_dir: ~bob/a", want: "data_dir=~bob/a", problem: "absolute path"},
		{yaml: "allow_origin: *.example.com", want: "allow_origin=*.example.com", problem: "no anchor"},
		{yaml: "zone: !vault a", want: "zone=a", problem: "!vault"},
		{flags: "--allow-origin a.test", want: "allow_origin=a.test", problem: "https://app.example.com"},
		{flags: "--auth-jwks-url https://issuer.example", want: "auth_issuer=any", problem: "--auth-issuer"},
		{flags: "--auth-jwks-url https://issuer.example --auth-audience app", want: "auth_issuer=any", problem: "other tenants"},
		{yaml: "auth_hs256_key_file: key", flags: "--auth-hs256-key-file=", want: "auth_hs256_key_file=", problem: "cancels the value from c.yaml:1"},
		{env: "PUSHD_DATA_DIR=store", flags: "--data-dir=", want: "data_dir=", problem: "cancels the value from PUSHD_DATA_DIR"},
		{yaml: "auth_hs256_key_file: key", flags: "--auth-audience a --auth-audience b", want: "auth_audience=b", problem: "only the last"},
		{flags: "--auth-hs256-key-file old --auth-hs256-key-file key", want: "auth_hs256_key_file=key", problem: "only the last"},
		{env: `PUSHD_ZONE="a"`, want: `zone="a"`, problem: "quotation marks"},
		{env: "PUSHD_AUTH_HS256_KEY=secret", want: "auth_hs256_key_file=none", problem: "PUSHD_AUTH_HS256_KEY_FILE?"},
		{env: "PUSHD_DATADIR=a", want: "data_dir=pushd-data", problem: "PUSHD_DATA_DIR?"},
	})
}

func TestAnUpgradedNodeDoesNotStartWithoutItsData(t *testing.T) {
	const move = "move that directory"
	runSettingCases(t, []settingCase{
		{yaml: "data_dir: >-\n  store\n", dataIn: ">-", want: "data_dir=store", problem: move},
		{yaml: "zone: &z a\ndata_dir: *z", dataIn: "*", want: "data_dir=a", problem: move},
		{flags: "--data-dir=~/a", dataIn: "~/a", want: "data_dir=/home/ann/a", problem: move},
		{env: "PUSHD_DATA_DIR=a\r", dataIn: "a\r", want: "data_dir=a", problem: move},
		{yaml: "data_dir: store", env: "PUSHD_DATA_DIR=", dataIn: "pushd-data", want: "data_dir=store", problem: move},
		{yaml: "data_dir: store", dataIn: "pushd-data", want: "data_dir=store"},
		{yaml: "data_dir: ~/a", flags: "--data-dir b", dataIn: "~/a", want: "data_dir=b"},
	})
}
