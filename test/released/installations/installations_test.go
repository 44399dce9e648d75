package installations

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
)

var (
	programFlag = flag.String("program", "", "absolute `path` of the program to test or to record (default: built from the source)")
	recordFlag  = flag.String("record", "", "record the scenarios that this `version` lacks, with the release given by -program")
	taskTimeout = flag.Duration("task-timeout", 2*time.Minute, "how long a task waits for its result")
)

func programUnderTest(t *testing.T) string {
	t.Helper()
	if *programFlag != "" {
		return *programFlag
	}
	return program.Linnet(t)
}

// TestInstallations repeats the recorded tasks of each release's installations. With LINNET_LONG=1, it also runs
// the procedures that need the program of the previous release.
func TestInstallations(t *testing.T) {
	t.Parallel()
	need.Unix(t, "signals and file modes")
	if *recordFlag != "" {
		recordRelease(t, *recordFlag)
		return
	}
	current := programUnderTest(t)
	for version, dir := range find(t, "testdata/[0-9]*", "") {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			for name, steps := range readRecordings(t, dir) {
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					program.SkipSlowRecording(t, version, name)
					s := newSite(t, version+"/"+name, current)
					s.unpack(filepath.Join(dir, name+archiveSuffix))
					s.check(steps)
				})
			}
			if os.Getenv("LINNET_LONG") == "1" && version == program.PreviousRelease {
				t.Run("procedures", func(t *testing.T) { runProcedures(t, version, current) })
			}
		})
	}
}

// readRecordings returns the steps of a release's installations, with the results that are required today.
func readRecordings(t *testing.T, dir string) map[string][]step {
	t.Helper()
	recordings := map[string][]step{}
	for name := range find(t, filepath.Join(dir, "*"), archiveSuffix) {
		recordings[name] = parseSteps(readFile(t, filepath.Join(dir, name+".txt")))
	}
	exceptions := filepath.Join(dir, "allowed.txt")
	if exists(exceptions) {
		for _, exception := range parseSteps(readFile(t, exceptions)) {
			if err := applyException(recordings, exception); err != nil {
				t.Errorf("%s: %v", exceptions, err)
			}
		}
	}
	return recordings
}

// runProcedures upgrades from a release and rolls back to it.
func runProcedures(t *testing.T, version, current string) {
	t.Helper()
	released := program.Release(t, version)
	for name, file := range find(t, "testdata/procedures/*", ".txt") {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			procedure := txtar.Parse([]byte(readFile(t, file)))
			s := newSite(t, version+"/procedures/"+name, released)
			s.programs = map[string]string{"old": released, "new": current}
			s.writeFiles(procedure.Files)
			s.check(forRelease(parseSteps(string(procedure.Comment)), version))
		})
	}
}

// find maps the names of the matching files, without their suffix, to their paths.
func find(t *testing.T, pattern, suffix string) map[string]string {
	t.Helper()
	paths, err := filepath.Glob(pattern + suffix)
	if len(paths) == 0 {
		t.Fatalf("nothing matches %s: %v", pattern+suffix, err)
	}
	found := map[string]string{}
	for _, path := range paths {
		found[strings.TrimSuffix(filepath.Base(path), suffix)] = path
	}
	return found
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(t, os.WriteFile(path, []byte(text), 0o600))
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
