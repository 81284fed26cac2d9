package simulation

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/pushd/pushd/broker/brokertest"
	"github.com/pushd/pushd/raftstore"
)

// nodesOwnFiles are those that belong to no group. A temporary one is small, and the next write replaces it.
var nodesOwnFiles = regexp.MustCompile(`^(\.|LOCK|reserve\.bin|webhook.*|recover.*|(node\.json|peers\.json|wal\.newest)(\.tmp)?|raft|part|(wal|quarantine)(/.*)?)$`)

// wantOwners waits until every file of each running node belongs to that node, or to the snapshot of one of its groups.
func (s *sim) wantOwners() {
	s.Helper()
	for _, i := range s.up() {
		for began := time.Now(); ; time.Sleep(5 * time.Second) {
			err := s.checkOwners(i)
			if err == nil {
				break
			}
			if time.Since(began) > 2*time.Minute {
				s.wrong(fmt.Errorf("%s: %w", s.name(i), err))
				break
			}
		}
	}
}

func (s *sim) checkOwners(i int) error {
	n, dir := s.node(i), s.dataOf(i)
	owned := map[string]bool{}
	errs := []error{ownSnapshot(owned, dir, n.probe().CatalogGroup())}
	for p, r := range n.probe().Replicas() {
		part := fmt.Sprintf("part/p%04d", p)
		owned[part], owned[part+"/removed"], owned[part+"/ids.tmp"] = true, true, true
		owned[part+"/"+brokertest.SegmentName(n.Broker.Position(p)+1)] = true // it has no event yet
		errs = append(errs, ownSnapshot(owned, dir, r.Group))
	}
	errs = append(errs, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		name, _ := filepath.Rel(dir, path)
		if !owned[name] && !nodesOwnFiles.MatchString(name) {
			errs = append(errs, fmt.Errorf("%s has no owner", name))
		}
		return err
	}))
	return errors.Join(errs...)
}

// ownSnapshot takes a snapshot of a group, and adds its files.
func ownSnapshot(owned map[string]bool, dir string, g *raftstore.Group) error {
	group := fmt.Sprintf("raft/g%05d", g.ID())
	owned[group] = true
	err := g.Snapshot()
	manifests, _ := filepath.Glob(filepath.Join(dir, group, "*.snapshot")) // the pattern is valid
	if err != nil || len(manifests) == 0 {
		return err
	}
	text, err := os.ReadFile(manifests[len(manifests)-1])
	if err != nil {
		return err
	}
	var manifest struct {
		ID          string
		Attachments []raftstore.Attachment
	}
	_, body, _ := strings.Cut(string(text), "\n")
	err = json.Unmarshal([]byte(body), &manifest)
	owned[group+"/"+manifest.ID+".snapshot"], owned[group+"/"+manifest.ID+".state"] = true, true
	for _, a := range manifest.Attachments {
		owned[a.Path] = true
	}
	return err
}
