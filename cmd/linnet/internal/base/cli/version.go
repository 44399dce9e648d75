package cli

import (
	"cmp"
	"regexp"
	"runtime/debug"
)

// nextRelease is the version that development builds lead up to.
const nextRelease = "0.8.0-dev"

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

var before07 = regexp.MustCompile(`^v?0\.[0-6]\.`)

// IsBefore07 reports whether a cluster node with this release lacks the features of release 0.7. This build has them,
// whatever its number.
func IsBefore07(release string) bool { return before07.MatchString(release) && release != Release() }
