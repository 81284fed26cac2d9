package cli

import (
	"strings"
	"testing"
)

func TestGenerateRejectsValuesThatWouldBreakTheFile(t *testing.T) {
	for command, values := range map[string][]string{
		"nginx --domain":     {"a; return 418", "a\nb", "https://a.example", "a.example:443", "$host", "a#", "~a;b", `~a\`, "~a{2}", "{"},
		"haproxy --listen":   {"0", "65536", "http", "80; x", "80 ssl; x", "80\n  mode tcp", "a b:80"},
		"compose --image":    {"a\n  privileged: true", "a b", "a:", "*a", "${A", "${A:-a;b}", "Pushd"},
		"kubernetes --nodes": {",", "3", ":7340", "a:", "a:0", "a;b:1", `a":1`, "a:1 backup", "http://a", strings.Repeat("a:1,", maxSiteNodes+1)},
	} {
		kind, flag, _ := strings.Cut(command, " ")
		for _, value := range append(values, "", " ") {
			if code, out, talk := pushd("", "generate", kind, flag, value); code != exitUsage || out != "" || !strings.Contains(talk, flag+": ") {
				t.Errorf("%s %q: got exit code %d, %d bytes and %q; want a usage error that names the flag", command, value, code, len(out), talk)
			}
		}
	}
}

func TestGenerateAcceptsCommonForms(t *testing.T) {
	for _, c := range [][4]string{
		{"nginx", "--domain", "a.example, *.b.example _", "server_name a.example *.b.example _;"},
		{"nginx", "--listen", ":8080", "listen 8080;"},
		{"nginx", "--listen", "[::]:8080", "listen [::]:8080;"},
		{"haproxy", "--nodes", "a:1, [fd00::1]:2,\r\n", "server n2 [fd00::1]:2\n"},
		{"kubernetes", "--nodes", "a:1,a:1,", "replicas: 2\n"},
		{"kubernetes", "--image", "r.example:5000/a/pushd:V1.2@sha256:ab12", "image: r.example:5000/a/pushd:V1.2@sha256:ab12\n"},
		{"nginx", "--domain", `~^push\d+\.example$`, `server_name ~^push\d+\.example$;`},
		{"nginx", "--listen", "80 default_server", "listen 80 default_server;"},
		{"nginx", "--nodes", "unix:/run/pushd/client.sock", "server unix:/run/pushd/client.sock "},
		{"haproxy", "--listen", "443 ssl crt /etc/site.pem", ":443 ssl crt /etc/site.pem\n"},
		{"compose", "--image", "pushd:${TAG:-1}", "image: pushd:${TAG:-1}\n"},
		{"kubernetes", "--image", "IMAGE", "image: IMAGE\n"},
		{"compose", "--image", "123456", `image: "123456"`},
	} {
		if out := mustPushd(t, "", "generate", c[0], c[1], c[2]); !strings.Contains(out, c[3]) {
			t.Errorf("%q: got\n%s", c, out)
		}
	}
}

func FuzzGeneratedValuesContainNoSyntax(f *testing.F) {
	f.Add("a.example:80")
	f.Add("[a;b]:80")
	f.Fuzz(func(t *testing.T, text string) {
		var s site
		for _, flag := range siteFlags {
			_ = flag.set(&s, text)
		}
		var all strings.Builder
		all.WriteString(filled(strings.Join(s.Nodes, "")+s.Listen) + strings.TrimPrefix(filled(s.Image), "$"))
		for name := range strings.SplitSeq(s.Domain, " ") {
			if strings.HasPrefix(name, "~") && !strings.HasSuffix(name, `\`) { // a regular expression
				name = strings.NewReplacer("$", "", `\`, "").Replace(name)
			}
			all.WriteString(filled(name))
		}
		if strings.ContainsAny(all.String(), ";{}#$%\"'\\\r\n\t") {
			t.Errorf("%q: accepted as %+v", text, s)
		}
	})
}

func TestAManifestWithoutAJoinListWarnsAgainstScaling(t *testing.T) {
	for _, nodes := range []string{"a:1", "a:1,b:1,c:1"} {
		out, _, _ := strings.Cut(mustPushd(t, "", "generate", "kubernetes", "--nodes", nodes), "kind: Deployment")
		if strings.Contains(out, "Do not scale") == strings.Contains(out, "args: [agent, join") {
			t.Errorf("%s: got %s, want either a join list or a warning", nodes, out)
		}
	}
}
