package main

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// release is the set of artifacts built from one commit.
type release struct {
	source, out, work string
	trial             bool

	version, commit string
	time            time.Time // the commit time, used for all files
	module          string    // the module path
	maintainer      string    // name and email address
	sums            map[string]string
}

// build is the binary for one platform.
type build struct {
	*release
	platform
	program []byte
	modules []module
}

func (r *release) build(p platform) (*build, error) {
	b := &build{release: r, platform: p}
	path := filepath.Join(r.work, "program")
	_, err := r.goCommand(p, "build", "-ldflags=-s -w", "-o", path, "./cmd/linnet")
	if err == nil {
		b.program, err = os.ReadFile(path)
	}
	if err == nil {
		b.modules, err = r.modules(p)
	}
	return b, err
}

// goCommand runs go for a platform, or for the host. A release ignores the user's own settings. A trial keeps them, so that it
// finds the packages that other go commands have compiled.
func (r *release) goCommand(p platform, args ...string) (string, error) {
	env := []string{"GOOS=" + p.os, "GOARCH=" + p.arch, "GOWORK=off", "GOAMD64=v1", "GOARM64=v8.0", "GOARM=7"}
	if !r.trial {
		env = append(env, "GOFLAGS=-mod=readonly -trimpath -buildvcs=true", "CGO_ENABLED=0")
	}
	return r.command(env, "go", args...)
}

// command runs a program in the repository, and returns what it prints.
func (r *release) command(env []string, name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	var problems bytes.Buffer
	cmd.Dir, cmd.Env, cmd.Stderr = r.source, append(os.Environ(), env...), &problems
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s", name, strings.Join(args, " "), err, &problems)
	}
	return strings.TrimSpace(string(out)), nil
}

// write creates a file of the release.
func (r *release) write(name string, content func(io.Writer) error) error {
	var b bytes.Buffer
	if err := content(&b); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	path := filepath.Join(r.out, name)
	if err := os.WriteFile(path, b.Bytes(), 0o644); err != nil {
		return err
	}
	if r.sums == nil {
		r.sums = map[string]string{}
	}
	r.sums[name] = digest(b.Bytes())
	_, err := fmt.Fprintln(os.Stdout, path)
	return err
}

func digest(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }

// checksums writes the checksums of all files so far, for "sha256sum -c".
func (r *release) checksums(w io.Writer) error {
	for _, name := range slices.Sorted(maps.Keys(r.sums)) {
		if _, err := fmt.Fprintf(w, "%s  %s\n", r.sums[name], name); err != nil {
			return err
		}
	}
	return nil
}
