// Package program builds linnet for the tests that start it, once for all of them:
// the go command does nothing where the program is there and its code is the same.
// Modules within the repository may use it, too.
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

// Linnet returns the path of linnet as users run it.
func Linnet(t testing.TB) string {
	t.Helper()
	return must(t, usual)
}

// Raced returns the path of a linnet that tells of data races, and ends with an error then.
func Raced(t testing.TB) string {
	t.Helper()
	return must(t, raced)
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
	usual = sync.OnceValues(func() (string, error) { return build("linnet", "0") })
	raced = sync.OnceValues(func() (string, error) { return build("linnet-race", "1", "-race") }) // which needs C
)

func must(t testing.TB, built func() (string, error)) string {
	t.Helper()
	path, err := built()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// Go runs the go command and returns what it prints. It compiles as for [Linnet], so
// that little is left to compile for what the program imports.
func Go(args ...string) (string, error) { return command("0", args...) }

const module = "github.com/linnetmq/linnet"

func moduleRoot() (string, error) { return Go("list", "-m", "-f", "{{.Dir}}", module) }

// build leaves out the state of the work tree: a file that some test makes there for a
// moment would have the program written anew while others start it ("text file busy").
func build(name, cgo string, flags ...string) (string, error) {
	root, err := moduleRoot()
	if err != nil {
		return "", err
	}
	path := filepath.Join(root, "bin", "test", name)
	_, err = command(cgo, append([]string{"build", "-C", root, "-buildvcs=false", "-o", path}, append(flags, "./cmd/linnet")...)...)
	return path, err
}

// command runs the go command and returns what it prints, without the last newline.
func command(cgo string, args ...string) (string, error) {
	cmd := exec.Command("go", args...) //nolint:gosec,noctx // our own arguments; it ends when it has built
	cmd.Env = append(os.Environ(), "CGO_ENABLED="+cgo)
	var mistakes bytes.Buffer
	cmd.Stderr = &mistakes
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w\n%s", strings.Join(args, " "), err, &mistakes)
	}
	return strings.TrimSpace(string(out)), nil
}
