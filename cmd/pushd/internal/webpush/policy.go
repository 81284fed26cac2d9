package webpush

import (
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/retention"
)

// CheckPolicy returns a conflict if setting a policy would remove devices while Web Push is in use.
func CheckPolicy(c *catalog.Catalog, p protocol.Policy) error {
	overridden := retention.Governing([]protocol.Policy{{Pattern: devicesPattern}}, p.Pattern)[0]
	if overridden.Pattern != devicesPattern || keepsDevices(p) {
		return nil
	}
	return refuseWhileInUse(c, "this policy for "+p.Pattern)
}

// CheckPolicyDeletion returns a conflict if deleting a policy would remove devices while Web Push is in use.
func CheckPolicyDeletion(c *catalog.Catalog, pattern string) error {
	if pattern != devicesPattern {
		return nil
	}
	return refuseWhileInUse(c, "deleting the policy for "+pattern)
}

func refuseWhileInUse(c *catalog.Catalog, change string) error {
	if c.Consumer(protocol.WebPushConsumer) == nil {
		return nil
	}
	return protocol.Conflict.Errorf("%s would remove the devices of Web Push; if you no longer use it, delete the consumer %s first", change, protocol.WebPushConsumer)
}

func keepsDevices(p protocol.Policy) bool {
	limits := retention.LimitsOf(p)
	return limits.Age >= retention.UnlimitedAge && limits.Bytes >= retention.DefaultBytes
}
