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

// Directory is a Store in a directory, such as a volume that is mounted there. No name leads out of it.
type Directory string

var _ Store = Directory("")

// in does something in the directory.
func (d Directory) in(f func(root *os.Root) error) error {
	root, err := os.OpenRoot(string(d))
	if err != nil {
		return fmt.Errorf("cannot open the directory for snapshots: %w", err)
	}
	return errors.Join(f(root), root.Close())
}

// Put writes a file under another name first, so that a process that ends leaves none of this one.
func (d Directory) Put(_ context.Context, name string, from io.Reader) error {
	return d.in(func(root *os.Root) error {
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
	err := d.in(func(root *os.Root) error {
		var err error
		f, err = root.Open(name)
		return err
	})
	return f, err
}

// Size of a file.
func (d Directory) Size(_ context.Context, name string) (int64, error) {
	var size int64
	err := d.in(func(root *os.Root) error {
		info, err := root.Stat(name)
		if err == nil {
			size = info.Size()
		}
		return err
	})
	return size, err
}

// List the files of a folder.
func (d Directory) List(_ context.Context, folder string) ([]string, error) {
	var names []string
	err := d.in(func(root *os.Root) error {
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

// Delete a file.
func (d Directory) Delete(_ context.Context, name string) error {
	return d.in(func(root *os.Root) error { return root.Remove(name) })
}
