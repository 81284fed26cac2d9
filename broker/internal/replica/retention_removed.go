package replica

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/broker/internal/segment"
)

// removedFile lists the segments that retention has removed but that the last snapshot may still name. A missing
// segment that is not listed was lost: the replica is damaged. The first line is "pushd-removed 1 CRC".
const removedFile = "removed"

const removedHead = "pushd-removed 1 %08x\n"

// removeSegments deletes the files of segments that are no longer in the partition. It lists them in removedFile first.
// If that fails, the files stay until the next snapshot. So they do after a split: a replica that repeats it needs the
// records to tell which open events of consumers have moved. p.files is held.
func (p *Replica) removeSegments(list []*segment.Segment) {
	if len(list) == 0 {
		return
	}
	p.mu.Lock()
	splitsStored := p.storedModulus == p.Shard().Modulus
	for _, s := range list {
		if splitsStored && s.Len() > 0 { // no snapshot names an empty segment
			p.removed = append(p.removed, filepath.Base(s.Path))
		}
	}
	names := slices.Clone(p.removed)
	p.mu.Unlock()
	err := writeRemoved(p.dir, names)
	var took, rested time.Duration
	for _, s := range list {
		rest := min(removeRest*took, maxRemoveRest-rested) // limited in all, because a split may wait for p.files
		time.Sleep(rest)
		rested += rest
		began := time.Now()
		s.Close()
		if err == nil && splitsStored {
			segment.Remove(s.Path)
			took = time.Since(began)
			continue
		}
		p.mu.Lock()
		p.replaced = append(p.replaced, s.Path)
		p.mu.Unlock()
	}
}

// Removed reports whether the last snapshot is complete without a file that it names: retention has removed the
// segment, or the file is an index, which can be made again.
func (p *Replica) Removed(name string) bool {
	if filepath.Ext(name) == segment.IndexSuffix {
		return true
	}
	p.mu.RLock()
	defer p.mu.RUnlock()
	return slices.Contains(p.removed, name)
}

func writeRemoved(dir string, names []string) error {
	body := strings.Join(names, "\n")
	return segment.WriteSynced(filepath.Join(dir, removedFile), append(fmt.Appendf(nil, removedHead, crc32.Checksum([]byte(body), crcTable)), body...))
}

// readRemoved returns the names in removedFile, none if the file is missing or damaged. In that case a segment that
// retention has removed counts as lost, but a lost one never counts as removed.
func readRemoved(dir string) ([]string, error) {
	b, err := os.ReadFile(filepath.Join(dir, removedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	head, body, _ := strings.Cut(string(b), "\n")
	if body == "" || head+"\n" != fmt.Sprintf(removedHead, crc32.Checksum([]byte(body), crcTable)) {
		return nil, nil
	}
	return strings.Split(body, "\n"), nil
}

// checkMissing returns an error if a missing segment was lost rather than removed by retention. In a snapshot from
// another replica, retention has removed the missing ones there.
func (p *Replica) checkMissing(missing []snapshotSegment, received bool) (err error) {
	names := make([]string, len(missing))
	for i, k := range missing {
		names[i] = k.name
	}
	if p.removed = names; received {
		return writeRemoved(p.dir, names)
	}
	known, err := readRemoved(p.dir)
	if err != nil {
		return err
	}
	for _, k := range missing {
		if k.tracked && !slices.Contains(known, k.name) {
			return fmt.Errorf("%s is missing, though retention did not remove it according to %s: %w", filepath.Join(p.dir, k.name), filepath.Join(p.dir, removedFile), segment.ErrDamaged)
		}
	}
	return nil
}
