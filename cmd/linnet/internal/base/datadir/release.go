package datadir

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// releaseFile names the release that last served from the directory. Releases up to 0.5 did not write it.
const releaseFile = "release"

// Release is a major and a minor version, such as "0.8".
type Release string

// UnknownRelease is the value for data without a record of its release.
const UnknownRelease Release = "unknown"

// CurrentRelease returns the release of this program.
func CurrentRelease() Release { return ParseRelease(cli.Release()) }

// ParseRelease returns the release of a version such as 0.8.1-dev, or UnknownRelease.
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
	text, err := os.ReadFile(filepath.Join(dir, releaseFile))
	if err != nil {
		return UnknownRelease
	}
	return ParseRelease(string(text))
}

// RecordRelease records that this release serves from the directory.
func (d *Dir) RecordRelease() error {
	if LastRelease(d.path) == CurrentRelease() {
		return nil
	}
	return wholefile.Replace(filepath.Join(d.path, releaseFile), []byte(CurrentRelease()+"\n"), wholefile.Own)
}
