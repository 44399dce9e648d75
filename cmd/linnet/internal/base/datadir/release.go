package datadir

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// releaseFile names the release that last served from the directory. Releases up to 0.5 ignore it, but write the lock
// file, so it is valid only if it is at least as new as that.
const releaseFile = "release"

// Release is a major and a minor version, such as "0.5".
type Release string

// The values for data without a record of its release.
const (
	UnknownRelease Release = "unknown"
	Release04      Release = "0.4" // or an earlier one
	Release05      Release = "0.5"
)

// CurrentRelease returns the release of this program.
func CurrentRelease() Release { return ParseRelease(cli.Release()) }

// ParseRelease returns the release of a version such as 0.5.1-dev, or UnknownRelease.
func ParseRelease(version string) Release {
	var major, minor uint
	if _, err := fmt.Sscanf(version, "%d.%d", &major, &minor); err != nil {
		return UnknownRelease
	}
	return Release(fmt.Sprintf("%d.%d", major, minor))
}

// LastRelease returns the release that last served from a data directory, or UnknownRelease, as for a new directory.
// It changes nothing and takes no lock, so it works beside a running broker of any release.
//
// The result is for advice to the operator. It must not decide a migration, because a store can come from elsewhere:
// from a backup, from Redis, or from another node.
func LastRelease(dir string) Release {
	if r := recordedRelease(dir); r != UnknownRelease {
		return r
	}
	return inferRelease(dir)
}

func recordedRelease(dir string) Release {
	file := filepath.Join(dir, releaseFile)
	text, err := os.ReadFile(file)
	if err != nil || modified(file).Before(modified(filepath.Join(dir, LockFile))) {
		return UnknownRelease
	}
	return ParseRelease(strings.TrimSpace(string(text)))
}

// modified returns the zero time for a missing file.
func modified(path string) time.Time {
	info, err := os.Stat(path)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// inferRelease tells apart the releases that wrote no record.
func inferRelease(dir string) Release {
	// Pebble writes its options whenever it opens a store. The size of its cache was fixed until 0.5 raised it.
	const cacheOf04 = " cache_size=16777216\n"
	files := os.DirFS(dir)
	for _, store := range []string{ClusterDir + "/state", StoreDir} {
		names, _ := fs.Glob(files, store+"/OPTIONS-*") // the pattern is valid
		if len(names) == 0 {
			continue
		}
		file := filepath.Join(dir, names[len(names)-1])
		justRestored := !modified(file).After(modified(filepath.Join(dir, RestoredFile)))
		switch options, err := os.ReadFile(file); {
		case err != nil, justRestored:
			return UnknownRelease
		case bytes.Contains(options, []byte(cacheOf04)):
			return Release04
		}
		return Release05
	}
	for _, addedIn05 := range []string{ChangesFile, CommittedDir, CRLFile("*")} {
		if names, _ := fs.Glob(files, addedIn05); names != nil {
			return Release05
		}
	}
	return UnknownRelease
}

// RecordRelease records that this release serves from the directory.
func (d *Dir) RecordRelease() error {
	if recordedRelease(d.path) == CurrentRelease() {
		return nil
	}
	return writeRelease(d.path, CurrentRelease(), wholefile.Own)
}

func writeRelease(dir string, r Release, permissions wholefile.Permissions) error {
	return wholefile.Replace(filepath.Join(dir, releaseFile), []byte(r+"\n"), permissions)
}

// PreserveRelease records an inferred release. Call it, or Open, before opening the store, which overwrites the evidence.
func PreserveRelease(dir string) {
	if !Exists(dir, LockFile) || recordedRelease(dir) != UnknownRelease { // a backup has no lock file
		return
	}
	_ = Remove(filepath.Join(dir, releaseFile)) // also keeps a symbolic link from redirecting the write
	if r := inferRelease(dir); r != UnknownRelease {
		// The broker's user must be able to read what a command of root writes. A full disk must not prevent a start.
		_ = writeRelease(dir, r, wholefile.Public)
	}
}

// writeLock changes the lock file without invalidating the record of the release. That may fail on a full disk; others
// then report "another process".
func (d *Dir) writeLock(write func(*os.File) error) {
	valid := recordedRelease(d.path) != UnknownRelease
	if _ = write(d.lock); valid {
		_ = os.Chtimes(filepath.Join(d.path, releaseFile), time.Time{}, modified(filepath.Join(d.path, LockFile))) // or else it is inferred again
	}
}
