package talosimage

import (
	"archive/tar"
	"bufio"
	"crypto/sha256"
	"debug/elf"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
)

// An entry is a directory, a symbolic link or a regular file of a tree.
type entry struct {
	mode fs.FileMode
	// source is the host file that provides the content. If it is empty, data is the content or the target of the link.
	source string
	data   []byte
}

func (e entry) content() ([]byte, error) {
	if e.source == "" {
		return e.data, nil
	}
	return os.ReadFile(e.source)
}

// A tree describes a file system. Its methods collect errors, and key reports them.
type tree struct {
	entries map[string]entry
	err     error
}

func newTree() *tree { return &tree{entries: map[string]entry{}} }

func (t *tree) clone() *tree { return &tree{entries: maps.Clone(t.entries), err: t.err} }

// newUserland returns a tree with the merged /usr layout of Talos and the dynamic loader.
func newUserland(debian Sysroot) *tree {
	t := newTree()
	t.dirs("dev", "proc", "sys", "run", "tmp", "etc", "var", "usr/bin")
	links := map[string]string{"bin": "usr/bin", "sbin": "usr/bin", "usr/sbin": "bin", "lib": "usr/lib", "lib64": "usr/lib64"}
	for name, target := range links {
		t.link(name, target)
	}
	t.link("usr/lib64/"+loader, "/"+libraryDir+"/"+loader)
	t.library(debian, "libc.so.6")
	return t
}

func (t *tree) add(name string, e entry) {
	for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
		t.entries[dir] = entry{mode: fs.ModeDir | 0o755}
	}
	t.entries[name] = e
}

func (t *tree) dirs(names ...string) {
	for _, name := range names {
		t.add(name, entry{mode: fs.ModeDir | 0o755})
	}
}

func (t *tree) link(name, target string) {
	t.add(name, entry{mode: fs.ModeSymlink | 0o777, data: []byte(target)})
}

func (t *tree) text(name, content string) { t.add(name, entry{mode: 0o644, data: []byte(content)}) }

func (t *tree) file(name, source string) { t.add(name, entry{mode: 0o644, source: source}) }

// program adds an ELF file and the shared libraries that it needs.
func (t *tree) program(debian Sysroot, name, source string) {
	t.add(name, entry{mode: 0o755, source: source})
	f, err := elf.Open(source)
	if err != nil {
		t.err = errors.Join(t.err, err)
		return
	}
	needed, err := f.ImportedLibraries()
	t.err = errors.Join(t.err, err, f.Close())
	for _, library := range needed {
		t.library(debian, library)
	}
}

// debianPrograms adds programs of the sysroot to /usr/bin.
func (t *tree) debianPrograms(debian Sysroot, names ...string) {
	for _, name := range names {
		t.program(debian, "usr/bin/"+path.Base(name), debian.Path(name))
	}
}

func (t *tree) library(debian Sysroot, soname string) {
	name := path.Join(libraryDir, soname)
	if _, ok := t.entries[name]; ok {
		return
	}
	source := debian.Path(name)
	if _, err := os.Stat(source); err != nil {
		source = debian.Path(path.Join(libraryDir, "systemd", soname))
	}
	t.program(debian, name, source)
}

// debianDir adds the regular files of a sysroot directory.
func (t *tree) debianDir(debian Sysroot, dir string) {
	files, err := os.ReadDir(debian.Path(dir))
	t.err = errors.Join(t.err, err)
	for _, f := range files {
		if f.Type().IsRegular() {
			t.file(path.Join(dir, f.Name()), debian.Path(path.Join(dir, f.Name())))
		}
	}
}

// names returns all paths, each directory before its content.
func (t *tree) names() []string { return slices.Sorted(maps.Keys(t.entries)) }

// key returns a cache key that changes when an entry or a source file changes.
func (t *tree) key() (string, error) {
	if t.err != nil {
		return "", t.err
	}
	h := sha256.New()
	for _, name := range t.names() {
		e := t.entries[name]
		fmt.Fprintln(h, name, e.mode, e.source, sha256.Sum256(e.data))
		if e.source == "" {
			continue
		}
		info, err := os.Stat(e.source)
		if err != nil {
			return "", err
		}
		fmt.Fprintln(h, info.Size(), info.ModTime().UnixNano())
	}
	return fmt.Sprintf("%x", h.Sum(nil)[:8]), nil
}

func (t *tree) writeTar(w io.Writer) error {
	archive := tar.NewWriter(w)
	for _, name := range t.names() {
		e := t.entries[name]
		content, err := e.content()
		if err != nil {
			return err
		}
		header := &tar.Header{Name: name, Mode: int64(e.mode.Perm()), Typeflag: tar.TypeReg}
		switch {
		case e.mode.IsDir():
			header.Typeflag = tar.TypeDir
		case !e.mode.IsRegular():
			header.Typeflag, header.Linkname, content = tar.TypeSymlink, string(content), nil
		}
		header.Size = int64(len(content))
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		if _, err := archive.Write(content); err != nil {
			return err
		}
	}
	return archive.Close()
}

// writeCPIO writes the "newc" format that the kernel unpacks as an initramfs.
func (t *tree) writeCPIO(w io.Writer) error {
	const regular, directory, symlink = 0o100000, 0o040000, 0o120000
	archive := bufio.NewWriter(w)
	record := func(inode int, name string, mode uint32, content []byte) {
		const padding = "\x00\x00\x00"
		header := []byte("070701")
		// The fields are inode, mode, uid, gid, links, mtime, size, four device numbers, name size and checksum.
		for _, field := range []int{inode, int(mode), 0, 0, 1, 0, len(content), 0, 0, 0, 0, len(name) + 1, 0} {
			header = fmt.Appendf(header, "%08x", field)
		}
		header = append(header, name+"\x00"...)
		fmt.Fprintf(archive, "%s%s%s%s", header, padding[:-len(header)&3], content, padding[:-len(content)&3])
	}
	for i, name := range t.names() {
		e := t.entries[name]
		content, err := e.content()
		if err != nil {
			return err
		}
		kind := map[fs.FileMode]uint32{0: regular, fs.ModeDir: directory, fs.ModeSymlink: symlink}[e.mode.Type()]
		record(i+1, name, kind|uint32(e.mode.Perm()), content)
	}
	record(0, "TRAILER!!!", 0, nil)
	return archive.Flush()
}
