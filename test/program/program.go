// Package program provides the programs that tests start. "make test" and "make test-all" build them in a
// temporary directory before any test runs. Under a plain "go test", this package builds them in bin/test.
// Other modules in the repository may use it.
package program

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/test/need"
)

const (
	// Module is the path of the main module.
	Module = "github.com/linnetmq/linnet"
	// DirVariable is the environment variable with the directory of programs that are already built.
	DirVariable = "LINNET_TEST_PROGRAMS"
	// DigestVariable is the environment variable with a hash of those programs.
	DigestVariable = "LINNET_TEST_DIGEST"
	// RacedName is the name of the program that [Raced] returns.
	RacedName = "linnet-race"
)

// RaceFlags are the flags of the go command for everything that is built with the race detector.
var RaceFlags = []string{
	"-race",
	"-tags=pebblegozstd",        // the Go implementation of zstd, as in a release, although cgo is enabled
	"-gcflags=all=-dwarf=false", // stack traces do not need it
	// Password hashes, key exchanges and signatures compute on private memory, and are many times slower when instrumented.
	"-gcflags=golang.org/x/crypto/argon2=-race=false",
	"-gcflags=golang.org/x/crypto/blowfish=-race=false",
	"-gcflags=crypto/internal/fips140/pbkdf2=-race=false",
	"-gcflags=crypto/internal/fips140/bigmod=-race=false",
	"-gcflags=crypto/internal/fips140/mlkem=-race=false",
	"-gcflags=crypto/internal/fips140/nistec/...=-race=false",
	"-gcflags=crypto/internal/fips140/edwards25519/...=-race=false",
}

// RaceEnv is the environment for RaceFlags. The race detector needs cgo. Packages that are not instrumented would call the
// size-specialized allocators, which it does not see, and it would report each reuse of that memory as a race.
var RaceEnv = []string{"CGO_ENABLED=1", "GOEXPERIMENT=nosizespecializedmalloc"}

// prebuilt is read before the tests start, because the result cache depends on the variables that a test reads,
// and this one differs in each run.
var prebuilt = os.Getenv(DirVariable)

// Linnet returns the path of linnet.
func Linnet(t testing.TB) string {
	t.Helper()
	return must(t, linnet)
}

// LinnetPath is [Linnet] for a TestMain. The result cache does not see it, so run such tests with -count=1.
func LinnetPath() (string, error) { return linnet() }

// Raced returns the path of a linnet that is built with the race detector. That takes minutes, so only
// "make test-all" and runs with LINNET_LONG=1 build it. Otherwise, Raced returns the ordinary build.
func Raced(t testing.TB) string {
	t.Helper()
	if testing.Short() || prebuilt == "" && os.Getenv("LINNET_LONG") != "1" {
		need.Partial(t)
		return Linnet(t)
	}
	return must(t, raced)
}

// TestBroker returns the path of the minimal broker in bench/testbroker.
func TestBroker(t testing.TB) string {
	t.Helper()
	return must(t, testBroker)
}

// Custom returns the path of the custom build in test/matrix/testdata/custom. It is never built in advance.
func Custom(t testing.TB) string {
	t.Helper()
	return must(t, custom)
}

// Commit returns the path of linnet as it was at a commit.
func Commit(t testing.TB, commit string) string {
	t.Helper()
	need.Program(t, "git")
	root, dir, source := repository.root, t.TempDir(), t.TempDir()
	archive, path := filepath.Join(dir, "source.tar.gz"), filepath.Join(dir, "linnet")
	for _, args := range [][]string{{"git", "-C", root, "archive", "-o", archive, commit}, {"tar", "-xzf", archive, "-C", source}} {
		if out, err := exec.CommandContext(t.Context(), args[0], args[1:]...).CombinedOutput(); err != nil { //nolint:gosec // our own arguments
			t.Fatalf("get commit %s, which needs a clone with the whole history: %s: %v\n%s", commit, args[0], err, out)
		}
	}
	// With -trimpath, the build cache does not depend on the temporary directory.
	if _, err := Go("build", "-C", source, "-trimpath", "-buildvcs=false", "-o", path, "./cmd/linnet"); err != nil {
		t.Fatal(err)
	}
	return path
}

// Path returns the path of the executable with a name in dir.
func Path(dir, name string) string {
	if runtime.GOOS == "windows" {
		name += ".exe"
	}
	return filepath.Join(dir, name)
}

var (
	linnet     = sync.OnceValues(func() (string, error) { return build("linnet", "./cmd/linnet") })
	raced      = sync.OnceValues(func() (string, error) { return build(RacedName, "./cmd/linnet", RaceFlags...) })
	custom     = sync.OnceValues(func() (string, error) { return compile("linnet-custom", "./test/matrix/testdata/custom") })
	testBroker = sync.OnceValues(func() (string, error) { return build("testbroker", "./bench/testbroker") })
)

func must(t testing.TB, built func() (string, error)) string {
	t.Helper()
	path, err := built()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// build returns the path of a main package's executable.
func build(name, pkg string, flags ...string) (string, error) {
	if err := DependOnSource(); err != nil {
		return "", err
	}
	if prebuilt != "" {
		// The source may have changed since the build. Reading the variable ties a cached result to the program.
		_ = os.Getenv(DigestVariable)
		return Path(prebuilt, name), nil
	}
	return compile(name, pkg, flags...)
}

// compile builds a main package in bin/test. The tests of several packages may do that at the same time, while others
// run the executable, so it is replaced atomically.
func compile(name, pkg string, flags ...string) (string, error) {
	dir := filepath.Join(repository.root, "bin", "test")
	shared, private := Path(dir, name), Path(dir, fmt.Sprint(name, "-", os.Getpid()))
	_ = os.Link(shared, private) // if it exists and is up to date, the go command does not link it again
	defer os.Remove(private)     //nolint:errcheck // it is gone if it was renamed
	if _, err := Go(slices.Concat([]string{"build", "-C", repository.root, "-buildvcs=false", "-o", private}, flags, []string{pkg})...); err != nil {
		return "", err
	}
	if sameBuild(shared, private) { // Windows cannot replace a running program
		return shared, nil
	}
	return shared, os.Rename(private, shared)
}

func sameBuild(a, b string) bool {
	first, err := os.ReadFile(a)
	if err != nil {
		return false
	}
	second, err := os.ReadFile(b)
	return err == nil && bytes.Equal(first, second)
}

// Go runs the go command and returns its output without surrounding white space.
func Go(args ...string) (string, error) {
	if err := DependOnSource(); err != nil {
		return "", err
	}
	cmd := exec.Command("go", args...) //nolint:gosec,noctx // our own arguments; it exits when the build is done
	if slices.Contains(args, "-race") {
		cmd.Env = append(os.Environ(), RaceEnv...)
	}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w\n%s", strings.Join(args, " "), err, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}
