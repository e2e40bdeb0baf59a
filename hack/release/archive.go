package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// archiveTime is the modification time of every archive entry, so that archives are reproducible. The zip format starts in 1980.
var archiveTime = time.Date(2000, time.January, 1, 0, 0, 0, 0, time.UTC)

// entry is a regular file in an archive.
type entry struct {
	name    string
	mode    fs.FileMode
	content []byte
}

// writeArchive writes a zip archive if the file name ends with .zip, and a gzip-compressed tar archive otherwise.
func writeArchive(file string, entries []entry) error {
	write := writeTarGz
	if filepath.Ext(file) == ".zip" {
		write = writeZip
	}
	var archive bytes.Buffer
	if err := write(&archive, entries); err != nil {
		return err
	}
	return os.WriteFile(file, archive.Bytes(), 0o644)
}

func writeTarGz(w io.Writer, entries []entry) error {
	compressed := gzip.NewWriter(w)
	archive := tar.NewWriter(compressed)
	for _, e := range entries {
		header := &tar.Header{Typeflag: tar.TypeReg, Name: e.name, Mode: int64(e.mode), Size: int64(len(e.content)), ModTime: archiveTime}
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		if _, err := archive.Write(e.content); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), compressed.Close())
}

func writeZip(w io.Writer, entries []entry) error {
	archive := zip.NewWriter(w)
	for _, e := range entries {
		header := &zip.FileHeader{Name: e.name, Method: zip.Deflate, Modified: archiveTime}
		header.SetMode(e.mode)
		file, err := archive.CreateHeader(header)
		if err != nil {
			return err
		}
		if _, err := file.Write(e.content); err != nil {
			return err
		}
	}
	return archive.Close()
}

// packDirectory replaces a directory with a .tar.gz archive of its files, sorted by path.
func packDirectory(dir string) error {
	var entries []entry
	files := os.DirFS(dir)
	err := fs.WalkDir(files, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := fs.ReadFile(files, name)
		entries = append(entries, entry{name: name, mode: 0o644, content: content})
		return err
	})
	if err != nil {
		return err
	}
	if err := writeArchive(dir+".tar.gz", entries); err != nil {
		return err
	}
	return os.RemoveAll(dir)
}
