package docs

import (
	"os"
	"regexp"
	"testing"
)

func TestThePathsOnTheContributingPageExist(t *testing.T) {
	paths := regexp.MustCompile("`((?:broker|cluster|cmd|edge|integration|internal|protocol|raftstore)/[^`]*)`").FindAllStringSubmatch(read("contributing"), -1)
	if len(paths) == 0 {
		t.Fatal("got no paths, want those of the layout and the walks")
	}
	for _, m := range paths {
		if _, err := os.Stat("../../../" + m[1]); err != nil {
			t.Error(err)
		}
	}
}
