//go:build !linux

package admission

import "net"

// HungUp reports false: only Linux tells a closed peer without a read.
func HungUp(net.Conn) bool { return false }
