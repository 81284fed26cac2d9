package ceiling

import (
	"testing"

	"pgregory.net/rapid"
)

const (
	mib = 1 << 20

	promisedPerReplica = 6_640_000 // for 100,000 ids and 10,000 producers
)

// nodeOf returns the account of a node with so many MiB, whose state is spread over some replicas. Its elastic
// state is ids.
func nodeOf(memoryMiB, replicas, firm, elastic int64) Account {
	return Account{State{Firm: firm, Largest: firm / replicas, Elastic: elastic, IDs: elastic}, Limits{Runtime: memoryMiB * mib / 100 * 85}}
}

func TestMeasuresBeginInTheirOrder(t *testing.T) {
	for _, c := range []struct {
		firmMiB, elasticMiB int64
		want                Measures
	}{
		{60, 0, 0},
		{60, 20, Economize},
		{85, 0, Economize | PurgeEarly},
		{95, 0, Economize | PurgeEarly},
		{96, 0, Economize | PurgeEarly | RefuseGrowth},
		{20, 90, Economize | ShortenWindow},
		{20, 105, Economize | ShortenWindow | RefuseIDs},
		{140, 1, Economize | PurgeEarly | RefuseGrowth | RefuseReplicas},
		{140, 7, Economize | PurgeEarly | RefuseGrowth | ShortenWindow | RefuseReplicas},
		{140, 14, Economize | PurgeEarly | RefuseGrowth | ShortenWindow | RefuseIDs | RefuseReplicas},
	} {
		if got := nodeOf(256, 3, c.firmMiB*mib, c.elasticMiB*mib).Decide(); got != c.want {
			t.Errorf("%d MiB firm and %d MiB elastic: got %06b, want %06b", c.firmMiB, c.elasticMiB, got, c.want)
		}
	}
}

func TestAFullNodeHasRoomToRestoreASnapshotUnderLoad(t *testing.T) {
	const requests, garbage = 54 * mib, 50 * mib
	for _, memoryMiB := range []int64{256, 320, 512, 1024} {
		for replicas := int64(1); replicas <= 6; replicas++ {
			a := nodeOf(memoryMiB, replicas, 0, 0)
			for !a.Decide().Has(RefuseGrowth) {
				a = nodeOf(memoryMiB, replicas, a.Firm+mib/16, 0)
			}
			if left := memoryMiB*mib - a.Firm - a.Largest; left < requests+garbage {
				t.Errorf("%d MiB, %d replicas: %d MiB are left beside the second copy", memoryMiB, replicas, left/mib)
			}
		}
	}
}

func TestTheCeilingLeavesRoomForTheIDsOfManyReplicas(t *testing.T) {
	for _, c := range []struct{ memoryMiB, replicas, wantMiB int64 }{
		{256, 3, 95},
		{256, 4, 95},
		{256, 12, 46},
		{256, 64, 36},
		{1024, 12, 758},
		{1024, 64, 488},
	} {
		a := nodeOf(c.memoryMiB, c.replicas, 0, 0)
		a.Promised = c.replicas * promisedPerReplica
		if got := a.Ceiling() / mib; got != c.wantMiB {
			t.Errorf("%d MiB, %d replicas: got a ceiling of %d MiB, want %d", c.memoryMiB, c.replicas, got, c.wantMiB)
		}
	}
}

func TestReadersGiveWayToTheStateButNotToALoweredCeiling(t *testing.T) {
	for firmMiB, wantMiB := range map[int64]int64{0: 217, 50: 117, 96: 27, 140: 27} {
		if got := nodeOf(256, 3, firmMiB*mib, 0).ReaderMemory() / mib; got != wantMiB {
			t.Errorf("%d MiB firm: got %d MiB for readers, want %d", firmMiB, got, wantMiB)
		}
	}
	a := nodeOf(4096, 3, 256*mib, 0)
	a.Setting = 256 * mib
	if got := a.ReaderMemory(); got != a.Runtime {
		t.Errorf("at a lowered ceiling: got %d bytes for readers, want %d", got, a.Runtime)
	}
}

func TestIDsDoNotPayForOtherElasticState(t *testing.T) {
	a := nodeOf(256, 12, 109*mib, 46*mib) // the tombstones of 12 replicas
	a.IDs = mib
	if got := a.Decide(); got.Has(ShortenWindow | RefuseIDs) {
		t.Errorf("got %06b, want no measure against ids", got)
	}
}

// The guide has always allowed 180 MiB, 8 MiB per replica, 70 bytes per id, 512 per topic, and the size of pending events.
func TestNothingIsRefusedThatTheSizingFormulaAllows(t *testing.T) {
	const longTopic, id, idsPerReplica, pendingPerReplica = 310, 40, 1_000_000, 64 * mib
	rapid.Check(t, func(t *rapid.T) {
		memory := rapid.SampledFrom([]int64{256, 512, 1024}).Draw(t, "MiB")
		replicas := rapid.Int64Range(3, min(64, (memory-180)/8)).Draw(t, "replicas")
		left := (memory - 180 - 8*replicas) * mib
		pending := rapid.Int64Range(0, min(left, replicas*pendingPerReplica)).Draw(t, "pending")
		ids := rapid.Int64Range(0, min((left-pending)/70, replicas*idsPerReplica)).Draw(t, "ids")
		topics := (left - pending - 70*ids) / 512
		firmIDs := min(ids, replicas*100_000)
		a := nodeOf(memory, replicas, pending+topics*longTopic+firmIDs*id, (ids-firmIDs)*id)
		a.Promised = replicas*promisedPerReplica - firmIDs*id
		if got := a.Decide(); got.Has(RefuseGrowth | ShortenWindow | RefuseIDs | RefuseReplicas) {
			t.Fatalf("%+v: got %06b, want no refusal and the whole window", a, got)
		}
	})
}

func TestALoadingSnapshotTakesTheClientsRoomAndRefusesNothing(t *testing.T) {
	a := nodeOf(256, 3, 50*mib, 0)
	room := a.ClientRoom()
	a.Loading = 90 * mib
	if a.Decide() != Economize || a.ClientRoom() != room-a.Loading {
		t.Errorf("got %06b and %d bytes for clients, which had %d", a.Decide(), a.ClientRoom(), room)
	}
}

func TestTheSettingRaisesLowersOrLacksTheCeiling(t *testing.T) {
	a := nodeOf(256, 3, 500*mib, 30*mib)
	a.Setting = 1024 * mib
	if got := a.Decide(); got != 0 || a.ClientRoom() < 500*mib {
		t.Errorf("raised: got %06b and %d bytes for clients, want no measure and ample room", got, a.ClientRoom())
	}
	a = nodeOf(4096, 3, 8*mib, 0)
	a.Setting = 8 * mib
	if !a.Decide().Has(RefuseGrowth) {
		t.Error("lowered: got no refusal at the ceiling")
	}
	a.Limits = Limits{Crowded: true}
	if got := a.Decide(); got != 0 {
		t.Errorf("without a limit: got %06b, want no measure", got)
	}
}

func TestACrowdedHeapMakesANodeFullOnlyIfItsStateMatters(t *testing.T) {
	for firm, want := range map[int64]bool{5 * mib: false, 50 * mib: true} {
		a := nodeOf(256, 3, firm, 0)
		a.Crowded = true
		if got := a.Decide().Has(RefuseGrowth); got != want {
			t.Errorf("%d bytes: got full = %v, want %v", firm, got, want)
		}
	}
}

func TestAStateIsBelowTheCeilingOfTheMemoryThatItNeeds(t *testing.T) {
	for _, s := range []State{{Firm: 100 * mib, Largest: 34 * mib}, {Firm: 150 * mib, Largest: 50 * mib}, {Firm: 900 * mib, Largest: 900 * mib}} {
		if got := (Account{s, Limits{Runtime: s.Needed() + 1}}).Decide(); got.Has(RefuseGrowth) {
			t.Errorf("%+v: got %06b, want no refusal", s, got)
		}
	}
}
