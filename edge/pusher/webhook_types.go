package pusher

// Types returns the names of all webhook events.
func (*Webhooks) Types() []string {
	return []string{hookOccupied, hookVacated, hookMemberAdded, hookMemberRemoved, hookCount, hookClientEvent, hookCacheMiss}
}
