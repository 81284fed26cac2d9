package protocol

// GapReason says why events are gone.
type GapReason string

// The reasons of a gap.
const (
	GapExpired      GapReason = "expired"       // they were older, or more, than the policy keeps
	GapDeleted      GapReason = "deleted"       // the topic was deleted
	GapEpochChanged GapReason = "epoch_changed" // the topic was made again, or its partition was restored
)

// A Gap names events of a topic that a reader can no longer get. From and To are
// offsets of Epoch, both included.
type Gap struct {
	Topic  string    `json:"topic"`
	Epoch  uint64    `json:"epoch"`
	From   uint64    `json:"from"`
	To     uint64    `json:"to"`
	Reason GapReason `json:"reason"`
	// FromUnknown says that From is only a lower bound: the reader may have received the first events of the range.
	FromUnknown bool `json:"from_unknown,omitempty"`
}
