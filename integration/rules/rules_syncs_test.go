package rules

import (
	"go/ast"
	"slices"
	"testing"
)

// maySync lists the trees that may call a method Sync without arguments, or a system call that syncs, each with its reason.
var maySync = map[string]string{
	"protocol/durable":                  "it decides what a failure means",
	"raftstore":                         "its files are those of package disk",
	"broker/internal/delivery":          "the dispatcher's Sync concerns no file",
	"broker/dispatch":                   "the same",
	"cmd/pushd/cli":                     "a backup is not in the data directory",
	"cmd/pushd/internal/config/keyfile": "nor is a key",
	"integration":                       "it has no node's files open",
}

func TestEverySyncOfTheDataDirectoryGoesThroughPackageDurable(t *testing.T) {
	for _, s := range sources(t) {
		exempt := s.test
		for dir := range maySync {
			exempt = exempt || below(s.dir, dir) && s.dir != "raftstore/disk"
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				return !exempt
			}
			sel, ok := call.Fun.(*ast.SelectorExpr)
			syncs := ok && (sel.Sel.Name == "Sync" && len(call.Args) == 0 || slices.Contains([]string{"Fsync", "Fdatasync", "Syncfs"}, sel.Sel.Name))
			if syncs && s.path != "raftstore/disk/files.go" { // which has only a disk.File
				t.Errorf("%s:%d syncs a file by itself", s.path, s.fset.Position(call.Pos()).Line)
			}
			return true
		})
	}
}
