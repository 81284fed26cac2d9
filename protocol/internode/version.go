package internode

const (
	// Protocol is the version of the peer protocol that this release introduces.
	Protocol uint8 = 16
	// PreviousProtocol is that of the previous release, the only one that runs beside this one.
	PreviousProtocol uint8 = 15
)
