package installations

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const archiveSuffix = ".tar.gz"

// isConfiguration reports whether a file is archived with placeholders.
func isConfiguration(path string) bool {
	return slices.Contains([]string{linnetConfig, mosquittoConfig, environmentFile}, filepath.Base(path))
}

// hasAbsolutePaths reports whether a file records absolute paths. They follow the installation to its next directory,
// or the broker would take its files and its backup directory for new ones.
func hasAbsolutePaths(path string) bool {
	return strings.HasSuffix(path, "-history.json") || filepath.Base(path) == "backup-disk"
}

// pack writes the site's files to an archive, with their modes and modification times.
func (s *site) pack(path string) {
	for name, n := range s.nodes {
		if n.process != nil {
			s.t.Fatalf("%s is still running; end the installation with stop or kill", name)
		}
	}
	var packed bytes.Buffer
	compressed := gzip.NewWriter(&packed)
	archive := tar.NewWriter(compressed)
	must(s.t, fs.WalkDir(os.DirFS(s.dir), ".", func(name string, entry fs.DirEntry, err error) error {
		must(s.t, err)
		info, err := entry.Info()
		must(s.t, err)
		header := &tar.Header{Name: name, Mode: int64(info.Mode().Perm()), ModTime: info.ModTime(), Format: tar.FormatPAX}
		if entry.IsDir() {
			header.Typeflag = tar.TypeDir
			return archive.WriteHeader(header)
		}
		content := readFile(s.t, filepath.Join(s.dir, name))
		if isConfiguration(name) {
			content = s.withPlaceholders(content)
		} else if hasAbsolutePaths(name) {
			content = strings.ReplaceAll(content, s.dir, "{{dir}}")
		}
		header.Size = int64(len(content))
		must(s.t, archive.WriteHeader(header))
		_, err = io.WriteString(archive, content)
		return err
	}))
	must(s.t, errors.Join(archive.Close(), compressed.Close()))
	writeFile(s.t, path, packed.String())
}

func (s *site) unpack(path string) {
	compressed, err := gzip.NewReader(strings.NewReader(readFile(s.t, path)))
	must(s.t, err)
	root, err := os.OpenRoot(s.dir)
	must(s.t, err)
	defer func() { must(s.t, root.Close()) }()
	for archive := tar.NewReader(compressed); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		must(s.t, err)
		mode := header.FileInfo().Mode()
		if mode.IsDir() {
			must(s.t, root.MkdirAll(header.Name, mode.Perm()))
			continue
		}
		content, err := io.ReadAll(archive)
		must(s.t, err)
		if isConfiguration(header.Name) || hasAbsolutePaths(header.Name) {
			content = []byte(s.expand(string(content)))
		}
		must(s.t, root.WriteFile(header.Name, content, mode))
		must(s.t, root.Chtimes(header.Name, header.ModTime, header.ModTime))
	}
}
