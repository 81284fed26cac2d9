package access

import (
	"net/http"
	"net/netip"
	"strings"
	"testing"
)

func TestWhichForwardedClientsAreLocal(t *testing.T) {
	for lines, local := range map[string]bool{
		"X-Forwarded-For: 127.0.0.1":                                true,
		"X-Forwarded-For: ::1, 127.0.0.2:4711, [::1]:4711, [::1]":   true,
		"X-Forwarded-For: ::ffff:127.0.0.1, localhost, unix:, ":     true,
		"X-Real-IP: 127.0.0.1":                                      true,
		`Forwarded: for="[::1]:4711";host=app.example;by=192.0.2.1`: true,
		"X-Forwarded-Host: app.example":                             true,
		"X-Forwarded-For: 192.0.2.1":                                false,
		"X-Forwarded-For: 10.0.0.1, 127.0.0.1":                      false,
		"X-Forwarded-For: 127.0.0.1, [2001:db8::1]:4711":            false,
		"X-Forwarded-For: 127.0.0.1\nX-Forwarded-For: 192.0.2.1":    false,
		"X-Forwarded-For: 127.0.0.1\nX-Real-IP: 192.0.2.1":          false,
		"X-Forwarded-For: unknown":                                  false,
		"X-Forwarded-For: 127.0.0.1 192.0.2.1":                      false,
		"Forwarded: proto=https; For=192.0.2.1":                     false,
		`Forwarded: for=127.0.0.1, for="[2001:db8::1]"`:             false,
		`Forwarded: host=", for=192.0.2.1`:                          false,
		"Forwarded: for=_hidden":                                    false,
	} {
		r := &http.Request{Host: "localhost", Header: http.Header{}}
		for line := range strings.SplitSeq(lines, "\n") {
			name, value, _ := strings.Cut(line, ": ")
			r.Header.Add(name, value)
		}
		if err := (&Origins{Listed: []string{"*"}}).CheckLocal(r, nil); (err == nil) != local {
			t.Errorf("%q: got %v, want local to be %v", lines, err, local)
		}
	}
}

// FuzzForwarded checks that nothing that a client sends hides the address that a proxy appends.
func FuzzForwarded(f *testing.F) {
	for _, sent := range []string{"", "127.0.0.1", `for="`, "[::1", "for=::1%"} {
		f.Add(sent, uint8(192))
	}
	f.Fuzz(func(t *testing.T, sent string, first uint8) {
		client := netip.AddrFrom4([4]byte{first, 0, 2, 1})
		for name, appended := range map[string]string{"X-Forwarded-For": ", ", "Forwarded": ", for="} {
			if value := sent + appended + client.String(); !client.IsLoopback() && !isForwarded(http.Header{name: {value}}) {
				t.Errorf("%s: %q counts as local", name, value)
			}
		}
	})
}
