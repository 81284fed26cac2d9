package dispatch

import (
	"github.com/pushd/pushd/broker/internal/delivery"
	"github.com/pushd/pushd/broker/internal/pacing"
	"github.com/pushd/pushd/broker/internal/registration"
	"github.com/pushd/pushd/broker/internal/sender"
)

// Limits of the packages below, at which the tests aim.
const (
	expiryPeriod    = delivery.ExpiryPeriod
	leasedElsewhere = delivery.LeasedElsewhere
	maxLull         = delivery.MaxLull
	maxOffers       = delivery.MaxOffers
	maxOwedLetters  = delivery.MaxOwedLetters
	maxVerifyDelay  = delivery.MaxVerifyDelay
	measurePeriod   = delivery.MeasurePeriod
	orphanAge       = delivery.OrphanAge
	pollPeriod      = delivery.PollPeriod
	pullReadAhead   = delivery.PullReadAhead
	quorumWait      = delivery.QuorumWait
	readRetry       = delivery.ReadRetry
	staleFloor      = delivery.StaleFloor
	startGrace      = delivery.StartGrace
	sweepPeriod     = delivery.SweepPeriod
	verifyFor       = delivery.VerifyFor
	window          = delivery.Window
	errorNacked     = delivery.ErrorNacked
	reasonCrowding  = delivery.ReasonCrowding
	unpulledAfter   = delivery.UnpulledAfter

	breakerFailures  = pacing.BreakerFailures
	connectingFor    = pacing.ConnectingFor
	connectingPerCPU = pacing.ConnectingPerCPU
	hostFactor       = pacing.HostFactor
	maxBytesInFlight = pacing.MaxBytesInFlight
	minPerHost       = pacing.MinPerHost

	attemptTimeout = sender.Timeout
	maxReplays     = registration.MaxReplays
)

// Names that users know.
const (
	orderingParallel, orderingOrdered                 = "parallel", "ordered"
	formatStandard, formatCloudEvents, formatEnvelope = "standard", "cloudevents", "envelope"
	stateTopic, consumerStateTopic, deadTopic         = "$webhook.state", "$consumer.state", "$webhook.dead."
	stateFailing, stateRecovered, stateDisabled       = "failing", "recovered", "disabled"
	stateVerified, stateDead                          = "verified", "dead_letter"
	origin                                            = "pushd"
)

var deadHeader = delivery.Probe{}.DeadHeader
