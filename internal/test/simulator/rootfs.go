package simulator

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"
	"syscall"
	"testing/fstest"
)

const (
	bootIDPath = "/proc/sys/kernel/random/boot_id"

	// ephemeralMount is where Talos mounts EPHEMERAL.
	ephemeralMount = "/var"
)

// A rootFS is what a machine shows of its file system: the files that clients are known to read, as they are at this moment, and
// EPHEMERAL, which is a real directory.
type rootFS struct {
	files     fstest.MapFS
	ephemeral fs.FS // nil if it is not mounted
}

func (s *system) root() rootFS {
	r := rootFS{files: fstest.MapFS{ephemeralMount[1:]: {Mode: fs.ModeDir | 0o755, ModTime: s.bootTime}}}
	s.mu.Lock()
	if s.ephemeral {
		r.ephemeral = os.DirFS(s.m.disks.dir)
	}
	s.mu.Unlock()
	for name, content := range map[string]string{
		bootIDPath:                       s.bootID,
		"/proc/cmdline":                  s.booted.cmdline,
		"/proc/stat":                     fmt.Sprint("cpu  0 0 0 0 0 0 0 0 0 0\nbtime ", s.bootTime.Unix()),
		"/proc/sys/kernel/hostname":      s.hostname(),
		"/proc/bus/pci/devices":          linkPCIDevice,
		"/etc/hostname":                  s.hostname(),
		"/etc/machine-id":                s.m.machineID(),
		"/etc/os-release":                fmt.Sprintf("NAME=\"Talos\"\nID=talos\nVERSION_ID=%s\nPRETTY_NAME=\"Talos (%[1]s)\"", s.version),
		"/sys/class/dmi/id/product_uuid": s.m.reportedUUID(),
	} {
		r.files[name[1:]] = &fstest.MapFile{Data: []byte(content + "\n"), Mode: 0o444, ModTime: s.bootTime}
	}
	if variable := s.defaultEntryVariable(); variable != nil {
		r.files["sys/firmware/efi/efivars/LoaderEntryDefault-4a67b082-0a4c-41cf-b6c7-440b29bb8c4f"] = &fstest.MapFile{Data: variable, Mode: 0o644}
	}
	return r
}

// defaultEntryVariable returns the UEFI variable of the default boot entry: its attributes and a name in UTF-16. It is nil without one.
func (s *system) defaultEntryVariable() []byte {
	entry := s.m.disks.entry()
	if s.m.spec.BIOS || entry.version == "" {
		return nil
	}
	variable := []byte{7, 0, 0, 0}
	for _, c := range []byte(entry.fileName() + "\x00") {
		variable = append(variable, c, 0)
	}
	return variable
}

// Open opens a file by its path without the leading slash.
func (r rootFS) Open(name string) (fs.File, error) {
	below, ok := strings.CutPrefix(name+"/", ephemeralMount[1:]+"/")
	if r.ephemeral == nil || !ok {
		return r.files.Open(name)
	}
	return r.ephemeral.Open(path.Clean(below))
}

// A fileItem is a file that a walk came by, or an error.
type fileItem struct {
	path string // absolute
	rel  string // from where the walk began, or the name of the only file
	info fs.FileInfo
	err  error
}

// walk calls see for what lies at an absolute path and below, parents first, names in order.
func (r rootFS) walk(root string, see func(fileItem) error) error {
	at := relative(root)
	if _, err := fs.Stat(r, at); err != nil {
		return pathError("lstat", root, err)
	}
	return fs.WalkDir(r, at, func(name string, d fs.DirEntry, err error) error {
		item := fileItem{path: path.Join("/", name), err: err}
		switch item.rel = strings.TrimPrefix(strings.TrimPrefix(item.path, root), "/"); {
		case item.rel == "" && d != nil && !d.IsDir():
			item.rel = path.Base(root)
		case item.rel == "":
			item.rel = "."
		}
		if err == nil {
			item.info, item.err = d.Info()
		}
		if item.err != nil {
			item.err = pathError("lstat", item.path, item.err)
		}
		return see(item)
	})
}

// relative turns an absolute path into one that an fs.FS takes.
func relative(name string) string {
	if rel := strings.TrimPrefix(path.Clean(name), "/"); rel != "" {
		return rel
	}
	return "."
}

// pathError is an error with the path as the caller knows it.
func pathError(op, name string, err error) error {
	var inner *fs.PathError
	switch {
	case errors.Is(err, fs.ErrNotExist):
		err = syscall.ENOENT // in Linux's words
	case errors.As(err, &inner):
		err = inner.Err
	}
	return &fs.PathError{Op: op, Path: name, Err: err}
}
