package e2e

import (
	"strings"
	"testing"

	"github.com/gobwas/ws"
)

// The Java SDK throws if it cannot decrypt the data of a message on an encrypted channel.
func pusherEncryptedCounts(_ *testing.T, on pusherNodes) {
	java := on[0].dial("client=java-client&protocol=5", ws.Dialer{})
	java.socketID = strings.Split(java.expect("connection_established …"), `"`)[3]
	java.subscribe("private-encrypted-a", "").expect("subscription_succeeded private-encrypted-a {}")
	on[0].connect("private-encrypted-a").await("subscription_count …", `subscription_count private-encrypted-a {"subscription_count":2}`)
	java.subscribe("private-a", "").expect("subscription_succeeded private-a {}", `subscription_count private-a {"subscription_count":1}`)
}
