package broker

// WakeSubscribers has a partition's waiting subscribers choose their source again. Call it when the local replica's
// [Log] stops being current.
func (b *Broker) WakeSubscribers(partition uint16) {
	b.hub.WakePartition(partition)
}
