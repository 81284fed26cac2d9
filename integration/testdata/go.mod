// Go leaves a directory with its own go.mod out of the enclosing module, so users of the Go client do not download the
// recorded data. Tests read these files by path.
module github.com/pushd/pushd/integration/testdata
