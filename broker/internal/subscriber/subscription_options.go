package subscriber

import "github.com/pushd/pushd/protocol/wire"

// optionSet holds the switches of [SubscribeOptions] in one byte, because every idle subscription stores them.
type optionSet uint8

const (
	failsOnGap = 1 << iota
	wantsLive
	onlyNew
	wantsDeletions
)

func optionSetOf(o Options) optionSet {
	return optionSet(failsOnGap*wire.Bit(o.OnGapError) | wantsLive*wire.Bit(o.Live) | onlyNew*wire.Bit(o.OnlyNew) | wantsDeletions*wire.Bit(o.Deletions))
}

func (s optionSet) has(option optionSet) bool { return s&option != 0 }
