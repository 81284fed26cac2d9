package input

import (
	"bytes"
	"io/fs"
	"os"
	"sync"
)

// pipes maps the path of each pipe that the process has read to its *pipe. Reading empties a pipe for the whole
// process, so its contents must be kept for the whole process too.
var pipes sync.Map

// pipe lets a pipe be read repeatedly, like a file: to check it, to use it, and to reload it.
type pipe struct {
	turn     chan struct{} // capacity 1: held by the one reader, and guards what follows
	wasRead  bool
	contents []byte
}

func isPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&fs.ModeNamedPipe != 0
}

// readPipe waits for a writer only the first time. Later it returns what a waiting writer has, or else the previous contents.
func readPipe(path string, limit int) ([]byte, error) {
	known, _ := pipes.LoadOrStore(path, &pipe{turn: make(chan struct{}, 1)})
	p := known.(*pipe)
	p.turn <- struct{}{}
	defer func() { <-p.turn }()
	open := os.Open
	if p.wasRead {
		open = openWithoutWaiting
	}
	raw, err := readOpened(open, path, limit)
	if err != nil {
		return nil, err
	}
	p.wasRead = true
	if len(raw) > 0 {
		p.contents = raw
	}
	return bytes.Clone(p.contents), nil
}
