package loop

import "testing"

func TestACrowdedHeapTakesOnlyAFewLargeBodiesAtOnce(t *testing.T) {
	const mib = 1 << 20
	crowded, roomy := heapUse{limit: 217 * mib, live: 180 * mib}, heapUse{limit: 217 * mib, live: 150 * mib}
	for _, c := range []struct {
		name                        string
		heap                        heapUse
		size, others, ended, idling int
		want                        bool
	}{
		{name: "in a burst", heap: crowded, size: mib, others: 4 * mib, want: true},
		{name: "alone", heap: crowded, size: 4 * mib},
		{name: "after a burst", heap: crowded, size: mib, others: 4 * mib, ended: 4 * mib},
		{name: "beside idle subscribers and pulls", heap: crowded, size: mib, idling: 10 * mib},
		{name: "a small one in a burst", heap: crowded, size: Allowance, others: 4 * mib},
		{name: "in a burst on a roomy heap", heap: roomy, size: mib, others: 20 * mib},
		{name: "in a burst on a large node", heap: heapUse{limit: 870 * mib, live: 760 * mib}, size: mib, others: 20 * mib},
		{name: "the same with little room", heap: heapUse{limit: 870 * mib, live: 780 * mib}, size: mib, others: 20 * mib, want: true},
	} {
		var m Memory
		m.limit.Store(27 * mib)
		m.tight.Store(true)
		m.Add(c.idling)
		m.bodies.Add(int64(c.others))
		m.EndBody(c.ended)
		err := m.receive(c.size, c.size, func() heapUse { return c.heap })
		if (err != nil) != c.want {
			t.Errorf("%s: got %v, want rejected = %v", c.name, err, c.want)
		}
	}
}

func TestAHeapFarAboveItsLimitIsNotBeyondIt(t *testing.T) {
	for h, want := range map[heapUse]bool{
		{limit: 200, held: 200, live: 150}: false,
		{limit: 200, held: 220, live: 190}: true,
		{limit: 200, held: 400, live: 310}: false,
	} {
		if got := h.isBeyondLimit(); got != want {
			t.Errorf("%+v: got %v, want %v", h, got, want)
		}
	}
}
