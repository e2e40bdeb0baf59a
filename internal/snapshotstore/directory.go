package snapshotstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
)

// A Directory is a Store in a local directory, such as a mounted volume. File names cannot escape the directory.
type Directory string

var _ Store = Directory("")

// withRoot opens the directory and calls f with it.
func (d Directory) withRoot(f func(root *os.Root) error) error {
	root, err := os.OpenRoot(string(d))
	if err != nil {
		return fmt.Errorf("cannot open the snapshot directory: %w", err)
	}
	return errors.Join(f(root), root.Close())
}

// Put writes a temporary file and then renames it, so that a crash cannot leave a partial file under the final name.
func (d Directory) Put(_ context.Context, name string, from io.Reader) error {
	return d.withRoot(func(root *os.Root) error {
		if err := root.MkdirAll(path.Dir(name), 0o700); err != nil {
			return err
		}
		part := name + ".part"
		f, err := root.OpenFile(part, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
		if err != nil {
			return err
		}
		_, err = io.Copy(f, from)
		if err == nil {
			err = f.Sync()
		}
		if err = errors.Join(err, f.Close()); err != nil {
			return errors.Join(err, root.Remove(part))
		}
		return root.Rename(part, name)
	})
}

// Get opens a file.
func (d Directory) Get(_ context.Context, name string) (io.ReadCloser, error) {
	var f *os.File
	err := d.withRoot(func(root *os.Root) error {
		var err error
		f, err = root.Open(name)
		return err
	})
	return f, err
}

// Size returns the size of a file.
func (d Directory) Size(_ context.Context, name string) (int64, error) {
	var size int64
	err := d.withRoot(func(root *os.Root) error {
		info, err := root.Stat(name)
		if err == nil {
			size = info.Size()
		}
		return err
	})
	return size, err
}

// List returns the files in a folder.
func (d Directory) List(_ context.Context, folder string) ([]string, error) {
	var names []string
	err := d.withRoot(func(root *os.Root) error {
		entries, err := fs.ReadDir(root.FS(), folder)
		for _, e := range entries {
			names = append(names, path.Join(folder, e.Name()))
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	return names, err
}

// Delete removes a file.
func (d Directory) Delete(_ context.Context, name string) error {
	return d.withRoot(func(root *os.Root) error { return root.Remove(name) })
}
