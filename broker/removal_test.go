package broker

import "testing"

func TestARemovalIsReadFromNodesOfEveryRelease(t *testing.T) {
	for answer, want := range map[string]Removal{
		`[]`:                              {}, // 0.12 takes the query for a list of topics
		`null`:                            {},
		`[7]`:                             {Erased: true},
		`{"erased":false,"deleted":true}`: {Deleted: true},
	} {
		if got, err := decodeRemoval([]byte(answer)); err != nil || got != want {
			t.Errorf("%s: got %+v and %v, want %+v", answer, got, err, want)
		}
	}
}
