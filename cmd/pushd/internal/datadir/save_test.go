package datadir

import (
	"sync"
	"testing"
)

// Parts of a node note what they learn at the same time, such as that the cluster is founded and that it is a second one.
func TestTheIdentityCanBeSavedByTwoAtOnce(t *testing.T) {
	d, err := Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() {
			for range 50 {
				if err := d.Save(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
}
