package replica

import (
	"fmt"
	"os"
	"reflect"
	"strconv"
	"testing"
)

const agreementSteps = 200 // of one history

// TestReplicasOfOneLogAgree plays random histories on [twins]. PUSHD_SEED sets the first, and PUSHD_HISTORIES their number.
func TestReplicasOfOneLogAgree(t *testing.T) {
	first, histories := numberFromEnv(t, "PUSHD_SEED", 1), uint64(40)
	if testing.Short() {
		histories = 10
	}
	for seed := first; seed < first+numberFromEnv(t, "PUSHD_HISTORIES", histories) && !t.Failed(); seed++ {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) { wantAgreement(t, seed) })
	}
}

func wantAgreement(t *testing.T, seed uint64) {
	h := newHistory(t, seed)
	for range agreementSteps {
		h.step()
	}
	h.compare()
}

// In this history, an event of b.2 has expired while the follower has yet to enforce a new policy of b.1.
func TestAPendingPolicyDoesNotStampTheExpiryOfAnotherTopic(t *testing.T) {
	wantAgreement(t, 1803400207)
}

func TestEveryReplicatedFieldIsComparedOrExcused(t *testing.T) {
	state := reflect.TypeFor[replicatedState]()
	for field := range state.Fields() {
		name := field.Name
		if compared, excused := comparedFields[name] != nil, excusedFields[name] != ""; compared == excused {
			t.Errorf("replicatedState.%s: got compared=%v and excused=%v, want it in either comparedFields or excusedFields", name, compared, excused)
		}
	}
	if got, want := len(comparedFields)+len(excusedFields), state.NumField(); got > want {
		t.Errorf("got %d compared and excused fields, want only the %d of replicatedState", got, want)
	}
}

func numberFromEnv(t *testing.T, name string, otherwise uint64) uint64 {
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}
