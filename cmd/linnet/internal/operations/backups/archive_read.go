package backups

import (
	"archive/tar"
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/linnetmq/linnet/internal/wholefile"
)

func damaged(cause error) error {
	if _, ok := errors.AsType[*fs.PathError](cause); ok { // the disk's fault, not the archive's
		return cause
	}
	return fmt.Errorf("the archive is incomplete or damaged, or is not a Linnet backup: %w", cause)
}

// Verify reads an archive to its end, and compares its checksums.
func Verify(r io.Reader) (*Manifest, error) {
	m, err := readArchive(r, func(_ string, fill func(io.Writer) error) error { return fill(io.Discard) })
	if err == nil && m == nil {
		return nil, damaged(errors.New("it has no " + manifestEntry))
	}
	return m, err
}

// readArchive calls save for each file but the manifest and the checksums. The files are verified only once it returns.
// The manifest is nil for a downloaded backup of the store, which has neither.
func readArchive(r io.Reader, save func(name string, fill func(io.Writer) error) error) (*Manifest, error) {
	r, err := decompress(r)
	if err != nil {
		return nil, damaged(err)
	}
	var sums checksums
	var manifest, recorded bytes.Buffer
	for entries := tar.NewReader(r); ; {
		h, err := entries.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, damaged(err)
		}
		switch name := strings.TrimPrefix(h.Name, "./"); {
		case h.Typeflag == tar.TypeDir:
		case h.Typeflag != tar.TypeReg || !isLocal(name):
			err = fmt.Errorf("%q is not a regular file with a relative path", name)
		case len(sums) >= maxEntries, (name == manifestEntry || name == sumsEntry) && h.Size > int64(maxMetadataBytes-manifest.Len()-recorded.Len()):
			err = errors.New("it lists too many files")
		case name == manifestEntry:
			err = sums.copy(name, &manifest, entries)
		case name == sumsEntry:
			_, err = recorded.ReadFrom(entries)
		default:
			err = save(name, func(w io.Writer) error { return sums.copy(name, w, entries) })
		}
		if err != nil {
			return nil, damaged(err)
		}
	}
	switch _, err := io.Copy(io.Discard, r); { // checks gzip's trailer, and lets the writer of a pipe finish
	case err != nil:
		return nil, damaged(err)
	case manifest.Len()+recorded.Len() == 0:
		return nil, nil
	case !bytes.Equal(recorded.Bytes(), sums.text()):
		return nil, damaged(errors.New("its files do not match their checksums"))
	}
	return decodeManifest(&manifest)
}

// isLocal reports whether an entry's name is clean, and stays under any directory that it is joined to.
func isLocal(name string) bool {
	_, err := filepath.Localize(name)
	return err == nil
}

func decompress(r io.Reader) (io.Reader, error) {
	buffered := bufio.NewReaderSize(r, copyBufferBytes)
	magic, err := buffered.Peek(2)
	if string(magic) == "\x1f\x8b" { // RFC 1952, section 2.3.1
		return gzip.NewReader(buffered)
	}
	return buffered, err
}

// unpack extracts an archive into a directory that only this process uses, and returns the names of the files.
func unpack(r io.Reader, dir string) (m *Manifest, names []string, err error) {
	m, err = readArchive(r, func(name string, fill func(io.Writer) error) error {
		names = append(names, name)
		return createSynced(filepath.Join(dir, name), fill)
	})
	return m, names, err
}

// createSynced creates a private file, which must not exist, and its directory.
func createSynced(path string, fill func(io.Writer) error) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := wholefile.CreatePrivate(path)
	if err != nil {
		return err
	}
	return cmp.Or(fill(f), f.Sync(), f.Close())
}
