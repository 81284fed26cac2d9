package datawatch

import "time"

const (
	lookPeriod = 500 * time.Millisecond
	lostLooks  = 3 // in a row, until a file counts as lost
)
