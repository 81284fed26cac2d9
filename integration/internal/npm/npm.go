package npm

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
)

// ClientDir is the JavaScript client's package.
const ClientDir = "../../protocol/js"

// Packages returns a directory whose node_modules has the client's development dependencies.
func Packages(t *testing.T) string {
	t.Helper()
	return tool.NpmPackages(t, ClientDir)
}

// SourceCopy returns a copy of the client's source, in a directory that has its development dependencies.
func SourceCopy(t *testing.T) string {
	t.Helper()
	root := t.TempDir()
	if err := os.Symlink(filepath.Join(Packages(t), "node_modules"), filepath.Join(root, "node_modules")); err != nil {
		t.Fatal(err)
	}
	source := filepath.Join(root, "client")
	if err := os.CopyFS(source, os.DirFS(ClientDir)); err != nil {
		t.Fatal(err)
	}
	return source
}

// Project makes a project that has installed the client as `npm pack` packs
// it.
func Project(t *testing.T) string {
	t.Helper()
	source := SourceCopy(t)
	root := filepath.Dir(source)
	project := filepath.Join(root, "project")
	harness.MustRunIn(t, source, "npm", "pack", "--pack-destination", root)
	packed, err := filepath.Glob(filepath.Join(root, "*.tgz"))
	if err != nil || len(packed) != 1 {
		t.Fatalf("npm pack made %v (%v), want one file", packed, err)
	}
	unpack(t, packed[0], filepath.Join(project, "node_modules", "@pushd", "client"))
	return project
}

// InstallPackages gives dir a copy of the client, beside links to its development dependencies.
func InstallPackages(t *testing.T, dir string) {
	t.Helper()
	modules := filepath.Join(dir, "node_modules")
	InstallClient(t, dir)
	for _, name := range []string{".bin", "ai", "esbuild", "react", "react-dom", "vue", "ws"} {
		if err := os.Symlink(filepath.Join(Packages(t), "node_modules", name), filepath.Join(modules, name)); err != nil {
			t.Fatal(err)
		}
	}
}

// InstallClient gives dir a copy of the client. It omits packages that were installed in the checkout, because a second
// React breaks the hooks.
func InstallClient(t *testing.T, dir string) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(ClientDir), ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.Name() == "node_modules" && entry.IsDir():
			return fs.SkipDir
		case entry.Type().IsRegular():
			harness.CopyFiles(t, ClientDir, filepath.Join(dir, "node_modules", "@pushd", "client"), path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// unpack extracts a package, whose files stand below package/.
func unpack(t *testing.T, path, into string) {
	t.Helper()
	packed, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	plain, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		t.Fatal(err)
	}
	for files := tar.NewReader(plain); ; {
		h, err := files.Next()
		if err == io.EOF {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(files)
		if err != nil {
			t.Fatal(err)
		}
		harness.WriteFile(t, filepath.Join(into, strings.TrimPrefix(h.Name, "package/")), string(text))
	}
}
