package compress

import (
	"bytes"
	"sync"
	"testing"
)

func TestOneBodyIsCompressedOnceForAll(t *testing.T) {
	z := Compressor{Tasks: new(sync.WaitGroup)}
	defer z.Tasks.Wait()
	body, done := bytes.Repeat([]byte("x"), 1<<20), make(chan []byte, 10)
	for range cap(done) {
		z.Compress("gzip", body, func(b []byte) { done <- b })
	}
	first := <-done
	for range cap(done) - 1 {
		if b := <-done; &b[0] != &first[0] {
			t.Error("a body was compressed again")
		}
	}
}
