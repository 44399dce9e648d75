package program

import (
	_ "embed" // for releases.txt
	"os"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/test/need"
)

// releasesVariable is the environment variable with a directory of released programs, named linnet-VERSION.
const releasesVariable = "LINNET_TEST_RELEASES"

// PreviousRelease is the only release that this one runs beside, and rolls back to.
const PreviousRelease = "0.9.0"

// releases has a line with the version and the commit of each release. scripts/released.sh adds to it.
//
//go:embed releases.txt
var releases string

// Releases maps the versions from which upgrades are tested to their commits.
func Releases() map[string]string {
	commits := map[string]string{}
	for line := range strings.Lines(releases) {
		version, commit, _ := strings.Cut(strings.TrimSpace(line), " ")
		commits[version] = commit
	}
	return commits
}

// SkipSlowRecording leaves recorded clusters, and the data of all but the last release, to "make test-all".
func SkipSlowRecording(t testing.TB, version, name string) {
	t.Helper()
	words := strings.Fields(releases)
	if last := words[len(words)-2]; version != last || strings.Contains(name, "cluster") {
		need.FullRun(t)
	}
}

// Release returns the path of a released linnet. It is built from its commit, unless LINNET_TEST_RELEASES is set.
func Release(t testing.TB, version string) string {
	t.Helper()
	if dir := os.Getenv(releasesVariable); dir != "" {
		path := Path(dir, "linnet-"+version)
		if _, err := os.Stat(path); err != nil {
			t.Fatalf("%v; add that program, or unset %s to build it", err, releasesVariable)
		}
		return path
	}
	commit, known := Releases()[version]
	if !known {
		t.Fatalf("test/program/releases.txt does not list %s", version)
	}
	return Commit(t, commit)
}
