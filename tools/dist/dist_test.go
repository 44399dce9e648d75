package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// small is a build with a program of a few bytes, in a directory of its own.
func small(t *testing.T) *build {
	t.Helper()
	r := &release{
		source: "../..", work: t.TempDir(), version: "1.2.3-rc.1", commit: "abc", time: time.Unix(1_700_000_000, 0).UTC(),
		module: "example.com/Owner/linnet", maintainer: "n <n@example.com>",
	}
	put(t, r.work, "man1/linnet.1", "page", "man1/linnet-serve.1", "page", "linnet.bash", "completion")
	license, err := os.ReadFile("../../LICENSE")
	if err != nil {
		t.Fatal(err)
	}
	texts := map[string][]byte{"LICENSE": license, "NOTICE": []byte("thanks"), "x/NOTICE": nil}
	return &build{r, platforms[0], []byte("program"), []module{{"example.com/m", "v2.0.0+incompatible", texts}}}
}

// put writes files, given as name and content.
func put(t *testing.T, dir string, files ...string) {
	t.Helper()
	for f := range slices.Chunk(files, 2) {
		path := filepath.Join(dir, f[0])
		os.MkdirAll(filepath.Dir(path), 0o700)
		if err := os.WriteFile(path, []byte(f[1]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func made(t *testing.T, content func(io.Writer) error) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := content(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestSameBytes(t *testing.T) {
	t.Parallel()
	all := func(b *build) []func(io.Writer) error {
		return []func(io.Writer) error{b.deb, b.tarball, b.zip, b.brokerImage, b.appImage, b.chart, b.sbom}
	}
	first, second := all(small(t)), all(small(t))
	for i := range first {
		if !bytes.Equal(made(t, first[i]), made(t, second[i])) {
			t.Errorf("file %d differs", i)
		}
	}
}

func TestManPages(t *testing.T) {
	t.Parallel()
	b := small(t)
	for name, files := range map[string]*entries{"/usr/share/man/man1/linnet-serve.1.gz": b.debFiles(), "man/man1/linnet-serve.1": b.archiveFiles()} {
		if files.err != nil || !slices.ContainsFunc(files.all, func(e entry) bool { return e.name == name }) {
			t.Errorf("%s is missing: %v", name, files.err)
		}
	}
}

func TestSBOM(t *testing.T) {
	t.Parallel()
	var bom struct {
		Components []struct {
			PURL     string
			Licenses []struct{ License struct{ ID string } }
		}
	}
	if err := json.Unmarshal(made(t, small(t).sbom), &bom); err != nil {
		t.Fatal(err)
	}
	if got, want := fmt.Sprint(bom.Components), "[{pkg:golang/example.com/m@v2.0.0%2Bincompatible [{{Apache-2.0}}]}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestTextsOfAModule(t *testing.T) {
	t.Parallel()
	root, m := t.TempDir(), module{path: "m", files: map[string][]byte{}}
	put(t, root, "used/deep/license.go", "", "unused/LICENSE", "")
	if err := m.collect(root, filepath.Join(root, "used/deep")); err == nil {
		t.Error("a module without a license is passed on")
	}
	put(t, root, "LICENSE-MIT", "", "NOTICE.txt", "", "used/COPYING", "")
	err := m.collect(root, filepath.Join(root, "used/deep"))
	if got := slices.Sorted(maps.Keys(m.files)); err != nil || !slices.Equal(got, []string{"LICENSE-MIT", "NOTICE.txt", "used/COPYING"}) {
		t.Errorf("%v, %v", got, err)
	}
}

// TestDockerfileAgrees: an image that somebody builds behaves as that of a release.
func TestDockerfileAgrees(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../deploy/docker/Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	c := brokerConfig()
	list := func(words []string) string { return `["` + strings.Join(words, `", "`) + `"]` }
	keys := func(m map[string]struct{}) string { return strings.Join(slices.Sorted(maps.Keys(m)), " ") }
	h := c.Healthcheck
	for _, want := range []string{
		"USER " + c.User, "VOLUME " + keys(c.Volumes), "EXPOSE " + strings.ReplaceAll(keys(c.ExposedPorts), "/tcp", ""),
		fmt.Sprintf("HEALTHCHECK --interval=%s --timeout=%s --start-period=%s CMD %s", h.Interval, h.Timeout, h.StartPeriod, list(h.Test[1:])),
		"WORKDIR " + c.WorkingDir, "ENV " + strings.Join(c.Env[1:], " "),
		"STOPSIGNAL " + c.StopSignal, "ENTRYPOINT " + list(c.Entrypoint), "CMD " + list(c.Cmd),
	} {
		if !strings.Contains(string(text), "\n"+want+"\n") {
			t.Errorf("the Dockerfile has no line %s", want)
		}
	}
}
