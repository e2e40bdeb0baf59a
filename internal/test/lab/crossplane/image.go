package crossplane

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
)

// podUser is the user and group ID that Crossplane assigns to the pods of packages.
const podUser = 2000

// CanIsolate reports whether packages run in the file system of their image, as podUser. That needs root on Linux. Otherwise they run in
// the file system of the host, as the current user.
func CanIsolate() bool { return runtime.GOOS == "linux" && os.Geteuid() == 0 }

// unpack extracts the image of a package for this machine's architecture into root, and returns its command line. Only the current user can
// write to the result.
func unpack(ctx context.Context, ref name.Reference, root string) ([]string, error) {
	image, err := remote.Image(ref, remote.WithContext(ctx), remote.WithPlatform(v1.Platform{OS: "linux", Architecture: runtime.GOARCH}))
	if err != nil {
		return nil, fmt.Errorf("cannot pull %q: %w", ref.String(), err)
	}
	config, err := image.ConfigFile()
	if err != nil {
		return nil, fmt.Errorf("cannot read the configuration of %q: %w", ref.String(), err)
	}
	if len(config.Config.Entrypoint) == 0 {
		return nil, fmt.Errorf("cannot run %q: it has no entrypoint", ref.String())
	}
	files := mutate.Extract(image)
	defer files.Close() //nolint:errcheck // only read from
	if err := extract(files, root); err != nil {
		return nil, fmt.Errorf("cannot unpack %q: %w", ref.String(), err)
	}
	return slices.Concat(config.Config.Entrypoint, config.Config.Cmd), nil
}

// extract writes the directories and regular files of an archive below dir.
func extract(archive io.Reader, dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close() //nolint:errcheck // a directory handle
	for r := tar.NewReader(archive); ; {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := extractEntry(root, header, r); err != nil {
			return err
		}
	}
}

func extractEntry(root *os.Root, header *tar.Header, content io.Reader) error {
	file := path.Clean(strings.TrimPrefix(header.Name, "/"))
	if header.Typeflag == tar.TypeDir {
		if err := root.MkdirAll(file, 0o755); err != nil {
			return err
		}
		return root.Chmod(file, header.FileInfo().Mode().Perm()|0o755) // The package user must be able to write to /tmp.
	}
	if header.Typeflag != tar.TypeReg {
		return fmt.Errorf("%q is neither a directory nor a regular file", header.Name)
	}
	if err := root.MkdirAll(path.Dir(file), 0o755); err != nil {
		return err
	}
	f, err := root.OpenFile(file, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, header.FileInfo().Mode().Perm()&0o755)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Close())
}

// mountVolume makes a directory of an unpacked image and its content writable for podUser, like a volume of the pod.
func mountVolume(root, mountPath string) error {
	dir := filepath.Join(root, mountPath)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("cannot create the volume %q: %w", mountPath, err)
	}
	if !CanIsolate() {
		return nil
	}
	return filepath.WalkDir(dir, func(file string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Lchown(file, podUser, podUser)
	})
}
