package node

import (
	"fmt"
	"net"
	"strings"

	"github.com/pushd/pushd/cmd/pushd/internal/webpush"
	"github.com/pushd/pushd/protocol/input"
)

// Warnings describes settings that pass [Config.Check], but cannot have the intended effect.
// It reads no files.
func (c Config) Warnings() (warnings []string) {
	if strings.Contains(c.AuthAudience, ",") && !strings.Contains(c.AuthAudience, "=") { // a distinguished name has both
		warnings = append(warnings, "--auth-audience is one value, not a list; tokens must have all of it in aud, commas included")
	}
	if addr := input.Trim(c.AdvertiseAddr); bracketed(addr) != "" && net.ParseIP(addr) != nil {
		warnings = append(warnings, fmt.Sprintf("--advertise-addr %s is read as an IPv6 address without a port; write %s if it ends with the port, or [%[1]s] if not", addr, bracketed(addr)))
	}
	if c.WebPushKeyFile == "" && (c.WebPushSubject != "" || len(c.WebPushAllowHosts) > 0) {
		warnings = append(warnings, "--webpush-subject and --webpush-allow-host have no effect without --webpush-key-file")
	}
	if webpush.IsPrivateSubject(c.WebPushSubject) {
		warnings = append(warnings, "--webpush-subject is not at a public domain name, so Apple's push service may refuse every message; use an address at which push services can contact you")
	}
	for _, origin := range c.AllowOrigin {
		if _, err := input.Origin(origin); err != nil {
			warnings = append(warnings, "--allow-origin: "+err.Error())
		}
	}
	return warnings
}
