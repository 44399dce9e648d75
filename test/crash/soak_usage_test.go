//go:build acceptance

package crash

import (
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"
)

// soakSample holds the resources in use, by name.
type soakSample map[string]int64

// sample measures the first node, which must be the leader, and the second.
func (s *soak) sample() soakSample {
	number := func(name, text string) int64 {
		match := regexp.MustCompile(`(?m)^` + name + `\s+(\S+)`).FindStringSubmatch(text)
		if match == nil {
			s.t.Fatalf("%s is missing from:\n%s", name, text)
		}
		v, err := strconv.ParseFloat(match[1], 64)
		s.must(err)
		return int64(v)
	}
	_, metrics := s.call(s.nodes[0], http.MethodGet, "/metrics", nil)
	// The collector's goal alone shows no leak, because the pacer changes GOGC with the rate of allocation.
	liveHeap := number("go_memstats_next_gc_bytes", metrics) * 100 / (100 + number("go_gc_gogc_percent", metrics))
	sample := soakSample{"leader goroutines": number("go_goroutines", metrics), "leader live heap MB": liveHeap / 1e6}
	s.t.Logf("the leader's heap profiler uses %d KB", number("go_memstats_buck_hash_sys_bytes", metrics)/1e3) // part of its memory, and never freed
	for i, role := range []string{"leader", "follower"} {
		s.must(s.nodes[i].hasEnded())
		proc := fmt.Sprint("/proc/", s.nodes[i].cmd.Process.Pid)
		status, err := os.ReadFile(proc + "/status")
		s.must(err)
		files, err := os.ReadDir(proc + "/fd")
		s.must(err)
		sample[role+" memory MB"] = number("RssAnon:", string(status)) * 1024 / 1e6
		sample[role+" open files"] = int64(len(files))
		sample[role+" disk MB"] = sizeOfFiles(s.nodes[i].Dir) / 1e6
	}
	return sample
}

// sizeOfFiles skips files that are deleted meanwhile.
func sizeOfFiles(dir string) (size int64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			size += info.Size()
		}
		return nil
	})
	return size
}

// checkLeveling compares the medians of the second and the last third of the samples. The first third is for warming up.
// Steady growth from zero gives a ratio of 1.67. Compactions and garbage collections cause smaller differences.
func checkLeveling(t *testing.T, phase string, samples []soakSample) {
	t.Helper()
	const maxRatio = 1.15
	third := len(samples) / 3
	if third < 3 {
		t.Errorf("%s: %d rounds are too few; increase -soak", phase, len(samples))
		return
	}
	for _, name := range slices.Sorted(maps.Keys(samples[0])) {
		median := func(part []soakSample) float64 {
			var values []float64
			for _, sample := range part {
				values = append(values, float64(sample[name]))
			}
			slices.Sort(values)
			return values[len(values)/2]
		}
		middle, last := median(samples[third:2*third]), median(samples[2*third:])
		t.Logf("%s: %s: %.0f, %.0f, %.0f", phase, name, median(samples[:third]), middle, last)
		if last > maxRatio*middle {
			t.Errorf("%s: %s keeps growing", phase, name)
		}
	}
}
