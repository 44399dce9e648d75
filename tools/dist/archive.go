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
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

// entry is a file in an archive, or a directory if its name ends with a slash.
type entry struct {
	name    string
	mode    int64
	content []byte
	owner   int
}

// entries collects files, and any errors from reading them.
type entries struct {
	all []entry
	err error
}

func (e *entries) add(name string, mode int64, content []byte) {
	e.all = append(e.all, entry{name: name, mode: mode, content: content})
}

func (e *entries) read(file string) []byte {
	content, err := os.ReadFile(file)
	e.err = errors.Join(e.err, err)
	return content
}

func (e *entries) copy(name, file string) { e.add(name, 0o644, e.read(file)) }

// manPages returns the paths of the generated man pages, in order.
func (e *entries) manPages(work string) (paths []string) {
	dir := filepath.Join(work, "man1")
	pages, err := os.ReadDir(dir)
	e.err = errors.Join(e.err, err)
	for _, page := range pages {
		paths = append(paths, filepath.Join(dir, page.Name()))
	}
	return paths
}

// archiveFiles returns the files of a platform's archive.
func (b *build) archiveFiles() *entries {
	e := new(entries)
	if b.os == "windows" {
		e.add("linnet.exe", 0o755, b.program)
	} else {
		e.add("linnet", 0o755, b.program)
		for _, page := range e.manPages(b.work) {
			e.copy("man/man1/"+filepath.Base(page), page)
		}
	}
	for _, name := range []string{"README.md", "CHANGELOG.md", "LICENSE"} {
		e.copy(name, b.path(name))
	}
	e.add("NOTICES", 0o644, notices(b.modules))
	if b.os == "linux" {
		e.copy("linnet.service", b.path("deploy/systemd/linnet.service"))
		e.copy("linnet.socket", b.path("deploy/systemd/linnet.socket"))
	}
	return e
}

func (b *build) tarball(w io.Writer) error { return b.tarGzip(w, b.archiveFiles()) }

func (b *build) zip(w io.Writer) error {
	files, z := b.archiveFiles(), zip.NewWriter(w)
	for _, e := range files.all {
		header := &zip.FileHeader{Name: e.name, Method: zip.Deflate, Modified: b.time}
		header.SetMode(fs.FileMode(e.mode))
		file, err := z.CreateHeader(header)
		if err == nil {
			_, err = file.Write(e.content)
		}
		if err != nil {
			return err
		}
	}
	return errors.Join(files.err, z.Close())
}

const chartDir = "deploy/helm/linnet"

var chartVersions = regexp.MustCompile(`(?m)^(version|appVersion): .+$`)

// chart writes the Helm chart like "helm package" with a version, but with reproducible file times.
func (r *release) chart(w io.Writer) error {
	e := new(entries)
	err := fs.WalkDir(os.DirFS(r.path(chartDir)), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content := e.read(r.path(path.Join(chartDir, name)))
		if name == "Chart.yaml" {
			content = chartVersions.ReplaceAll(content, []byte("${1}: "+r.version))
		}
		e.add("linnet/"+name, 0o644, content)
		return nil
	})
	return errors.Join(err, r.tarGzip(w, e))
}

func (r *release) tarGzip(w io.Writer, files *entries) error {
	z := gzip.NewWriter(w)
	return errors.Join(r.tar(z, files), z.Close())
}

func (r *release) tar(w io.Writer, files *entries) error {
	t := tar.NewWriter(w)
	for _, e := range files.all {
		header := &tar.Header{Typeflag: tar.TypeReg, Name: e.name, Mode: e.mode, Size: int64(len(e.content)), Uid: e.owner, Gid: e.owner, ModTime: r.time}
		if strings.HasSuffix(e.name, "/") {
			header.Typeflag = tar.TypeDir
		}
		if err := t.WriteHeader(header); err != nil {
			return err
		}
		if _, err := t.Write(e.content); err != nil {
			return err
		}
	}
	return errors.Join(files.err, t.Close())
}

// compressed compresses content like "gzip -n".
func compressed(content []byte, level int) []byte {
	var b bytes.Buffer
	z, _ := gzip.NewWriterLevel(&b, level) // the level is valid
	_, _ = z.Write(content)                // writing to memory cannot fail
	_ = z.Close()
	return b.Bytes()
}
