// Package need skips tests whose requirements are not met. With -short, as in "make test", a test may use only
// Go and the base utilities, whatever else is installed, so that the result is the same on every machine.
// Without -short, it is skipped only if something is missing. CI accepts no such skip.
package need

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
)

// isAcceptanceRun reports whether a missing requirement is a failure, because "make acceptance" does not check for skipped
// tests. That sets LINNET_LONG to 1, or to 0 with SMALL=1.
func isAcceptanceRun() bool { return os.Getenv("LINNET_LONG") != "" && !testing.Short() }

// Program returns the path of a third-party program, or skips the test. See [Find] for where it looks.
func Program(t testing.TB, name string, dirs ...string) string {
	t.Helper()
	if testing.Short() {
		t.Skipf("needs %s, which -short does not use", name)
	}
	path, err := Find(name, dirs...)
	if err != nil && isAcceptanceRun() {
		t.Fatal(err)
	}
	if err != nil {
		t.Skip(err)
	}
	return path
}

// Has reports whether [Program] would return, for a test of which only one step uses the program.
func Has(name string) bool {
	if testing.Short() {
		return false
	}
	_, err := Find(name)
	return err == nil
}

// Find looks for a program in dirs, which may contain wildcards, then in PATH, and then in /usr/sbin, which is
// not in an ordinary user's PATH on Debian.
func Find(name string, dirs ...string) (string, error) {
	var candidates []string
	for _, dir := range dirs {
		found, _ := filepath.Glob(filepath.Join(dir, name)) // a malformed pattern matches nothing
		slices.Reverse(found)                               // the highest version first
		candidates = append(candidates, found...)
	}
	for _, candidate := range append(candidates, name, filepath.Join("/usr/sbin", name)) {
		if path, err := exec.LookPath(candidate); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("%s is not installed: run scripts/install-test-needs.sh", name)
}

// Root skips the test unless it runs as root on Linux, without -short. The purpose completes "needs root to".
func Root(t testing.TB, purpose string) {
	t.Helper()
	if isAcceptanceRun() && os.Geteuid() != 0 {
		t.Fatalf("needs root to %s", purpose)
	}
	if testing.Short() || runtime.GOOS != "linux" || os.Geteuid() != 0 {
		t.Skipf("needs root on Linux to %s, and does not run with -short", purpose)
	}
}

// Linux skips the test on other systems. The feature is what they lack, such as "/proc".
func Linux(t testing.TB, feature string) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skipf("needs Linux for %s", feature)
	}
}

// Unix skips the test on Windows. The feature is what it lacks, such as "signals".
func Unix(t testing.TB, feature string) {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skipf("needs Unix for %s", feature)
	}
}

// HasLoopbackAliases reports whether every address in 127.0.0.0/8 is local.
const HasLoopbackAliases = runtime.GOOS == "linux" || runtime.GOOS == "windows"

// LoopbackAliases skips the test on systems where 127.0.0.1 is the only IPv4 loopback address, such as macOS.
func LoopbackAliases(t testing.TB) {
	t.Helper()
	if !HasLoopbackAliases {
		t.Skip("needs loopback addresses other than 127.0.0.1")
	}
}

// FullRun skips a slow test with -short. Where a smaller version still proves something, use [Quick] or [Seeds].
func FullRun(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("too slow for -short")
	}
}

// PartialAttribute is the attribute of a test that has left something out. CI runs it again in full.
const PartialAttribute = "partial"

// Partial marks a test that leaves something out with -short instead of skipping.
func Partial(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Attr(PartialAttribute, "true")
	}
}
