package docs

import (
	"os"
	"regexp"
	"testing"
)

func TestThePathsOnTheContributingPageExist(t *testing.T) {
	walks, err := os.ReadFile("../DESIGN.md")
	if err != nil {
		t.Fatal(err)
	}
	paths := regexp.MustCompile("`((?:broker|cluster|cmd|edge|integration|internal|protocol|raftstore)/[^`]*)`").FindAllStringSubmatch(read("contributing")+string(walks), -1)
	if len(paths) == 0 {
		t.Fatal("got no paths, want those of the layout and the walks")
	}
	for _, m := range paths {
		if _, err := os.Stat("../../../" + m[1]); err != nil {
			t.Error(err)
		}
	}
}
