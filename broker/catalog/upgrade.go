package catalog

import (
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/internode"
)

// Upgrade records that all nodes have a version of the peer protocol. It ends rollback to the release before.
type Upgrade struct {
	Protocol uint8 `json:"Protocol"`
}

func (c Upgrade) Encode() []byte { return encode(entry{Upgrade: &c}) }

// Upgraded reports whether all nodes run this release. It never becomes false again. Each format and peer call that the
// previous release lacks waits for it.
func (c *Catalog) Upgraded() bool { return c.Protocol >= internode.Protocol }

// RequireUpgraded returns upgrade_pending unless all nodes run this release. what is the subject of the message, such
// as "a backup".
func (c *Catalog) RequireUpgraded(what string) error {
	if c.Upgraded() {
		return nil
	}
	return protocol.UpgradePending.Errorf("%s needs every node to be upgraded; 'pushctl cluster status' names those that are not", what)
}
