package recovery

import (
	"errors"
	"testing"
)

func TestOnlyTheDamageOfThePlanIsDroppedWithoutAFlag(t *testing.T) {
	o, plan := Options{Yes: true}, Plan{Damage: []string{"this node's replica of partition 1: frame 7 is damaged"}}
	for damage, dropped := range map[string]bool{"frame 7 is damaged": true, "frame 9 is damaged": false} {
		if err := o.mayDrop(plan, errors.New(damage)); (err == nil) != dropped {
			t.Errorf("%s: got %v, want dropped = %t", damage, err, dropped)
		}
	}
}
