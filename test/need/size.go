package need

import (
	"os"
	"strconv"
	"testing"
)

// firstSeedVariable is set by a shortened "make acceptance".
const firstSeedVariable = "LINNET_TEST_SEED"

func isLongRun() bool { return os.Getenv("LINNET_LONG") == "1" && !testing.Short() }

// Size returns long in "make acceptance" without -short, and short otherwise. It must not be called before the flags
// are parsed, as in the initializer of a global variable.
func Size[T any](short, long T) T {
	if isLongRun() {
		return long
	}
	return short
}

// isRacedRun reports whether tests do less because the race detector is on. "make test-all" also runs them in full without it.
func isRacedRun() bool { return raced && !isLongRun() }

// NoRace skips a test under the race detector. It is for a test that takes much CPU time, and whose
// concurrent code, if any, smaller tests reach as well.
func NoRace(t testing.TB) {
	t.Helper()
	if isRacedRun() {
		t.Attr(PartialAttribute, "true")
		t.Skip("too slow for the race detector")
	}
}

// Quick returns quick in "make test" and under the race detector, and full otherwise.
func Quick[T any](t testing.TB, quick, full T) T {
	t.Helper()
	if !testing.Short() && !isRacedRun() {
		return full
	}
	t.Attr(PartialAttribute, "true")
	return quick
}

// Seeds returns the seeds of a random search, starting at 0. Their number is quick in "make test", full in
// "make test-all", and long in "make acceptance". The race detector gets a quarter of quick. A shortened acceptance
// run gets a tenth of long, but at least full, starting at LINNET_TEST_SEED.
func Seeds(t testing.TB, quick, full, long uint64) []uint64 {
	t.Helper()
	first, count := uint64(0), Size(full, long)
	if isRacedRun() {
		quick = (quick + 3) / 4
	}
	if quick < full {
		count = Quick(t, quick, count)
	}
	if text := os.Getenv(firstSeedVariable); text != "" && isLongRun() {
		var err error
		if first, err = strconv.ParseUint(text, 10, 32); err != nil {
			t.Fatalf("%s: %v", firstSeedVariable, err)
		}
		count = max(long/10, full)
	}
	seeds := make([]uint64, count)
	for i := range count {
		seeds[i] = first + i
	}
	return seeds
}

// FewSeeds reports whether [Seeds] returns too few for a search to check that it has reached every kind of event.
func FewSeeds() bool { return isRacedRun() }
