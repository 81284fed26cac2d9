package broker

import "testing"

func TestADamagedEventFailsOnlyTheReadThatBeginsWithIt(t *testing.T) {
	f := replicas(t, Options{ScrubRate: -1})[0]
	f.fill(50) // the other has nothing to repair it with
	f.cutSegment()
	s := segmentsOf(f.logs[0].partition)[0]
	damaged := s.Span(20)
	flip(t, s.Path, (damaged.From+12)*8)
	for first := damaged.Position - 2; first <= damaged.Position+1; first++ {
		got, err := f.RecordsAt(0, []uint64{first, first + 1, first + 2})
		if (err != nil) != (first == damaged.Position) || err == nil && len(got) == 0 {
			t.Errorf("from position %d, with damage at %d: got %d records and %v", first, damaged.Position, len(got), err)
		}
		for i, r := range got {
			if want := first + uint64(i); r == nil || r.Position != want {
				t.Errorf("from position %d: got %+v, want position %d", first, r, want)
			}
		}
	}
}
