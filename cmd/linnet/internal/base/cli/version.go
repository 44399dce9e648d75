package cli

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
)

// nextRelease is the version that development builds lead up to.
const nextRelease = "0.10.0-dev"

// Release is the release, or the next one and the commit that was built.
func Release() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return nextRelease
	}
	return describe(info)
}

var (
	released = regexp.MustCompile(`^v(\d+\.\d+\.\d+(-(alpha|beta|rc)[.\d]*)?)$`)
	// pseudoVersion ends with the commit: https://go.dev/ref/mod#pseudo-versions
	pseudoVersion = regexp.MustCompile(`\d{14}-([0-9a-f]{12})(\+dirty)?$`)
)

// describe derives the version from the build information.
func describe(info *debug.BuildInfo) string {
	for _, dep := range info.Deps {
		if dep.Path == "github.com/linnetmq/linnet" { // a custom build, whose own version and commit say nothing about Linnet
			return describe(&debug.BuildInfo{Main: *cmp.Or(dep.Replace, dep)})
		}
	}
	if tag := released.FindStringSubmatch(info.Main.Version); tag != nil {
		return tag[1]
	}
	var revision, modified string
	if pseudo := pseudoVersion.FindStringSubmatch(info.Main.Version); pseudo != nil {
		revision = "-" + pseudo[1]
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			revision = "-" + s.Value[:min(12, len(s.Value))]
		case "vcs.modified":
			if s.Value == "true" {
				modified = "-modified"
			}
		}
	}
	return nextRelease + revision + modified
}

// IsBefore reports whether a node's release lacks the features of another. A development build has those of the release that it
// leads up to, and a patch adds none. The result is false if a release is unknown.
func IsBefore(release, other string) bool {
	a, b := majorAndMinor(release), majorAndMinor(other)
	return a != nil && b != nil && release != Release() && slices.Compare(a, b) < 0
}

func majorAndMinor(release string) []int {
	var major, minor int
	if _, err := fmt.Sscanf(strings.TrimPrefix(release, "v"), "%d.%d.", &major, &minor); err != nil {
		return nil
	}
	return []int{major, minor}
}
