package backups

import (
	"archive/tar"
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"
)

// An archive is a tar file, optionally compressed with gzip, with these entries. See docs/dev/store-format.md.
const (
	manifestEntry = "archive.json"           // comes first
	settingsEntry = "effective.yaml"         // what the file, the environment and the flags specified
	dataArea      = "data/"                  // files in the data directory
	configArea    = "config/"                // files under the directory of the configuration file
	externalArea  = configArea + "external/" // all other files, by their absolute path
	storeArea     = "backup/"                // a backup of the store, as storage.Backup writes it
	sumsEntry     = "SHA256SUMS"             // comes last, and covers all other entries

	archiveFormat = 1
	archiveSuffix = ".tar"

	maxEntries       = 1 << 20
	maxMetadataBytes = 128 << 20
	copyBufferBytes  = 256 << 10
)

// Manifest describes an archive.
type Manifest struct {
	Format  int       `json:"format"`
	Release string    `json:"release"`
	Created time.Time `json:"created"`
	Engine  string    `json:"engine"`
	Records int64     `json:"records"`
	Damaged int64     `json:"damaged"`

	ConfigFile string            `json:"config_file,omitempty"` // the entry with the operator's file
	Imported   bool              `json:"imported,omitempty"`    // that file has another broker's format
	Paths      map[string]string `json:"paths"`                 // the entry for each setting whose path a restore changes

	Secrets []string `json:"secrets"`
	Omitted []string `json:"omitted"`
	// Invalid means that the broker had rejected one of the files, and was running with an earlier version.
	Invalid bool `json:"invalid,omitempty"`
}

// Summary lists the secrets that the archive contains, and what it leaves out.
func (m *Manifest) Summary() string {
	list := func(title string, items []string) string {
		if len(items) == 0 {
			items = []string{"none"}
		}
		return title + ":\n  " + strings.Join(items, "\n  ") + "\n"
	}
	summary := list("Secrets in the archive, which is not encrypted", m.Secrets) + list("Left out", m.Omitted)
	if m.Invalid {
		summary += "Warning: the archive has an invalid file, with which the broker does not start; linnet config check names it.\n"
	}
	return summary
}

func decodeManifest(r io.Reader) (*Manifest, error) {
	m := new(Manifest)
	if err := json.NewDecoder(io.LimitReader(r, maxMetadataBytes)).Decode(m); err != nil {
		return nil, damaged(err)
	}
	if m.Format != archiveFormat {
		return nil, fmt.Errorf("the archive has format %d, but this release reads format %d; use release %s or later", m.Format, archiveFormat, m.Release)
	}
	return m, nil
}

// readManifest reads the beginning of an uncompressed archive, and verifies nothing.
func readManifest(path string) (*Manifest, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // read-only, so the error does not matter
	entries := tar.NewReader(f)
	if h, err := entries.Next(); err != nil || h.Name != manifestEntry {
		return nil, fs.ErrNotExist
	}
	return decodeManifest(entries)
}

// checksums holds lines in the format of sha256sum.
type checksums []string

// copy copies an entry, and records its checksum.
func (c *checksums) copy(name string, to io.Writer, from io.Reader) error {
	sum := sha256.New()
	_, err := io.Copy(to, io.TeeReader(from, sum))
	*c = append(*c, fmt.Sprintf("%x  %s\n", sum.Sum(nil), name))
	return err
}

func (c *checksums) text() []byte { return []byte(strings.Join(slices.Sorted(slices.Values(*c)), "")) }

// archiveWriter writes the entries of an archive.
type archiveWriter struct {
	tar      *tar.Writer
	created  time.Time
	canceled func() error
	sums     checksums
}

// Write writes to the current entry.
func (w *archiveWriter) Write(b []byte) (int, error) {
	if err := w.canceled(); err != nil {
		return 0, err
	}
	return w.tar.Write(b)
}

func (w *archiveWriter) add(name string, size int64, content io.Reader) error {
	if err := w.tar.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: size, ModTime: w.created}); err != nil {
		return err
	}
	return w.sums.copy(name, w, content)
}

func (w *archiveWriter) addBytes(name string, content []byte) error {
	return w.add(name, int64(len(content)), bytes.NewReader(content))
}

func (w *archiveWriter) addTree(area string, tree fs.FS) error {
	return fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		f, err := tree.Open(name)
		if err != nil {
			return err
		}
		info, err := f.Stat()
		if err == nil {
			err = w.add(area+name, info.Size(), f)
		}
		return errors.Join(err, f.Close())
	})
}

// writeArchive writes files by their entry names, and the backup in storeDir unless that is "".
func writeArchive(ctx context.Context, to io.Writer, m *Manifest, files map[string][]byte, storeDir string) error {
	buffered := bufio.NewWriterSize(to, copyBufferBytes)
	w := &archiveWriter{tar: tar.NewWriter(buffered), created: m.Created, canceled: ctx.Err}
	text, err := json.MarshalIndent(m, "", "\t")
	if err == nil {
		err = w.addBytes(manifestEntry, text)
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err == nil {
			err = w.addBytes(name, files[name])
		}
	}
	if err == nil && storeDir != "" {
		err = w.addTree(storeArea, os.DirFS(storeDir))
	}
	if err != nil {
		return err
	}
	return cmp.Or(w.addBytes(sumsEntry, w.sums.text()), w.tar.Close(), buffered.Flush())
}
