// Package sources keeps Go's test cache valid for tests that compile the product in another process. It must never compile anything itself.
package sources

import (
	"io/fs"
	"path/filepath"
	"testing"
)

// Track makes the cached result of a test depend on the source tree at root. The cache records only the files and directories that the
// test process opens, and a directory includes the size and modification time of each entry.
func Track(t *testing.T, root string) {
	t.Helper()
	for _, name := range []string{"go.mod", "apis", "cmd", "internal"} {
		if err := filepath.WalkDir(filepath.Join(root, name), func(_ string, _ fs.DirEntry, err error) error { return err }); err != nil {
			t.Fatal(err)
		}
	}
}
