package tools

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
)

// Version returns the pinned version of a tool.
func Version(t Tool) (string, error) {
	root, err := workingRoot()
	if err != nil {
		return "", err
	}
	return requiredVersion(filepath.Join(root, t.Dir, "go.mod"), t.Module)
}

// LockCache creates a named directory in the tools cache and locks it against other processes until unlock is called.
// It calls waiting once if another process holds the lock.
func LockCache(ctx context.Context, name string, waiting func()) (dir string, unlock func(), err error) {
	cache, err := cacheDir()
	if err != nil {
		return "", nil, err
	}
	dir = filepath.Join(cache, name)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", nil, fmt.Errorf("cannot create the cache directory: %w", err)
	}
	if unlock, err = lockFile(ctx, filepath.Join(dir, "lock"), waiting); err != nil {
		return "", nil, fmt.Errorf("cannot lock %s: %w", dir, err)
	}
	return dir, unlock, nil
}
