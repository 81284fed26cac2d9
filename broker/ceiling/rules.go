package ceiling

// Measures is a set of things that a node, or the leader of one of its partitions, does about its memory.
type Measures uint8

// The measures, from the mildest.
const (
	// Economize makes the node end segments early, cache fewer events, and take large requests one at a time.
	Economize Measures = 1 << iota
	// PurgeEarly makes leaders forget deleted and expired topics without the usual wait.
	PurgeEarly
	// RefuseGrowth makes leaders refuse new topics, scheduled events and restores. The node is full.
	RefuseGrowth
	// ShortenWindow makes leaders forget event ids that are older than a minute.
	ShortenWindow
	// RefuseIDs makes leaders refuse events with ids, until the ids that they have are a minute old.
	RefuseIDs
	// RefuseReplicas says that the state does not fit, so no replica is placed that leads to it.
	RefuseReplicas
)

// Has reports whether the set has a measure.
func (m Measures) Has(measure Measures) bool { return m&measure != 0 }

// rules has a row per measure, which applies once a part of the state has reached the ceiling plus a margin. Margins are
// quarters of the spare memory, and so 14 MiB at most. A measure against ids would free too little unless they take at
// least half of its margin.
var rules = []struct {
	measure    Measures
	counts     func(State) int64
	margin     int64
	againstIDs bool
}{
	{Economize, State.peak, -2, false},
	{PurgeEarly, firm, -1, false},
	{RefuseGrowth, firm, 0, false},
	{ShortenWindow, State.Total, 1, true},
	{RefuseIDs, State.Total, 2, true},
	{RefuseReplicas, firm, 2, false},
}

func firm(s State) int64 { return s.Firm }

// crowdedPart of the ceiling must be firm state before a crowded heap makes a node full. With less, a refusal would spare
// it too little.
const crowdedPart = 4

// Decide returns the measures that the account calls for.
func (a Account) Decide() (m Measures) {
	ceiling := a.Ceiling()
	if ceiling == 0 {
		return 0
	}
	quarter := min(a.spare(), ceiling/2) / 4
	for _, r := range rules {
		margin := r.margin * quarter
		if r.counts(a.State) >= ceiling+margin && (!r.againstIDs || a.IDs >= margin/2) {
			m |= r.measure
		}
	}
	if a.Crowded && a.Firm >= ceiling/crowdedPart {
		m |= Economize | PurgeEarly | RefuseGrowth
	}
	return m
}
