package tool

import (
	"os"
	"path/filepath"
)

// PythonBin returns the directory with the oldest Python that the client supports, its linters and uvicorn.
func PythonBin() string { return filepath.Join(os.Getenv("HOME"), ".cache/pushd/python/bin") }

// NewestPython returns the path of the newest Python.
func NewestPython() string {
	return filepath.Join(os.Getenv("HOME"), ".cache/pushd/python-newest/bin/python3")
}
