package installations

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/txtar"
)

// settleTime is how long an awaited result must stay the same before it is recorded.
const settleTime = 3 * time.Second

// recordRelease records the scenarios that a release lacks. It never replaces a recording.
func recordRelease(t *testing.T, version string) {
	t.Helper()
	if *programFlag == "" {
		t.Fatal("-record needs the program of that release in -program")
	}
	for name, file := range find(t, "testdata/scenarios/*", ".txt") {
		scenario := txtar.Parse([]byte(readFile(t, file)))
		_, unsupported := cutCondition(strings.TrimPrefix(string(scenario.Comment), "# "), version)
		if unsupported || exists(filepath.Join("testdata", version, name+archiveSuffix)) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			record(t, version, name, scenario)
		})
	}
}

// record creates an installation and runs its tasks on two copies, to reject results that vary.
func record(t *testing.T, version, name string, scenario *txtar.Archive) {
	t.Helper()
	if len(scenario.Files) == 0 || scenario.Files[0].Name != "tasks" {
		t.Fatal(`the first section of a scenario must be "-- tasks --"`)
	}
	phase := func(title string, run func(*site)) {
		if !t.Run(title, func(t *testing.T) { run(newSite(t, version+"/"+name, *programFlag)) }) {
			t.FailNow()
		}
	}
	archive := filepath.Join(t.TempDir(), name)
	phase("install", func(s *site) {
		if origin := s.origin(); origin != "" {
			s.unpack(filepath.Join("testdata", origin+archiveSuffix))
		}
		s.writeFiles(scenario.Files[1:])
		s.check(forRelease(parseSteps(string(scenario.Comment)), version))
		s.pack(archive)
	})
	var recording strings.Builder
	recording.WriteString("# Recorded with Linnet " + version + ". Do not edit; intended differences belong in allowed.txt.\n\n")
	phase("record", func(s *site) {
		s.unpack(archive)
		tasks := forRelease(parseSteps(string(scenario.Files[0].Data)), version)
		for _, next := range append(tasks, step{comment: "\n", task: "deliveries"}) {
			next.result = s.run(next.task, unchangedFor(settleTime))
			recording.WriteString(next.String())
		}
	})
	phase("repeat", func(s *site) {
		s.unpack(archive)
		s.check(parseSteps(recording.String()))
	})
	writeFile(t, filepath.Join("testdata", version, name+".txt"), recording.String())
	writeFile(t, filepath.Join("testdata", version, name+archiveSuffix), readFile(t, archive))
}

// unchangedFor returns a function that reports whether its argument has been the same for some time.
func unchangedFor(duration time.Duration) func(string) bool {
	last, since := "", time.Now()
	return func(result string) bool {
		if result != last {
			last, since = result, time.Now()
		}
		return time.Since(since) > duration
	}
}
