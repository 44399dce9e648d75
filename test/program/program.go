// Package program provides the programs that tests start. "make test" builds them in bin/test before any
// test runs. The functions here still call "go build", which returns at once if a program is up to date,
// so a plain "go test" works too. Other modules in the repository may use this package.
package program

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// Linnet returns the path of a linnet that is built like a release.
func Linnet(t testing.TB) string {
	t.Helper()
	return must(t, release)
}

// LinnetPath is [Linnet] for a TestMain.
func LinnetPath() (string, error) { return release() }

// Raced returns the path of a linnet that is built with the race detector.
func Raced(t testing.TB) string {
	t.Helper()
	return must(t, raced)
}

// TestBroker returns the path of the minimal broker in bench/testbroker.
func TestBroker(t testing.TB) string {
	t.Helper()
	return must(t, testBroker)
}

// Commit returns the path of linnet as it was at a commit.
func Commit(t testing.TB, commit string) string {
	t.Helper()
	root, dir, source := must(t, moduleRoot), t.TempDir(), t.TempDir()
	archive, path := filepath.Join(dir, "source.tar.gz"), filepath.Join(dir, "linnet")
	for _, args := range [][]string{{"git", "-C", root, "archive", "-o", archive, commit}, {"tar", "-xzf", archive, "-C", source}} {
		if out, err := exec.CommandContext(t.Context(), args[0], args[1:]...).CombinedOutput(); err != nil { //nolint:gosec // our own arguments
			t.Fatalf("get commit %s, which needs a clone with the whole history: %s: %v\n%s", commit, args[0], err, out)
		}
	}
	if _, err := Go("build", "-C", source, "-buildvcs=false", "-o", path, "./cmd/linnet"); err != nil {
		t.Fatal(err)
	}
	return path
}

var (
	release    = sync.OnceValues(func() (string, error) { return build("linnet", "0", "./cmd/linnet") })
	raced      = sync.OnceValues(func() (string, error) { return build("linnet-race", "1", "-race", "./cmd/linnet") }) // -race needs cgo
	testBroker = sync.OnceValues(func() (string, error) { return build("testbroker", "0", "./bench/testbroker") })
)

func must(t testing.TB, built func() (string, error)) string {
	t.Helper()
	path, err := built()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// Go runs the go command and returns its output. It uses the same settings as [Linnet], so that it can
// reuse the compiled packages.
func Go(args ...string) (string, error) { return command("0", args...) }

const module = "github.com/linnetmq/linnet"

func moduleRoot() (string, error) { return Go("list", "-m", "-f", "{{.Dir}}", module) }

// build omits version control information. Otherwise a temporary file in the work tree would cause the
// program to be rewritten while other tests start it ("text file busy").
func build(name, cgo string, args ...string) (string, error) {
	root, err := moduleRoot()
	if err != nil {
		return "", err
	}
	path := filepath.Join(root, "bin", "test", name)
	_, err = command(cgo, append([]string{"build", "-C", root, "-buildvcs=false", "-o", path}, args...)...)
	return path, err
}

// command runs the go command and returns its output without surrounding white space.
func command(cgo string, args ...string) (string, error) {
	cmd := exec.Command("go", args...) //nolint:gosec,noctx // our own arguments; it exits when the build is done
	cmd.Env = append(os.Environ(), "CGO_ENABLED="+cgo)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w\n%s", strings.Join(args, " "), err, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}
