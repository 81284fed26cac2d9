package rig

// The servers' names, as they head the columns of the tables.
const (
	PushdName        = "pushd"
	NchanName        = "Nchan"
	JetStreamAlways  = "JetStream, always syncs"
	JetStreamDefault = "JetStream, default"
)

// BaselinePrefix begins the name of a contestant that runs the baseline. It gets no column.
const BaselinePrefix = "baseline "

// SetupMark separates a contestant's name into that of its column, and its setup.
const SetupMark = "; "
