package need

import (
	"slices"
	"testing"
)

func TestSeeds(t *testing.T) {
	for _, test := range []struct {
		name, long, first string
		longCount         uint64
		want              []uint64
	}{
		{"full", "", "7", 30, []uint64{0, 1}},
		{"long", "1", "", 4, []uint64{0, 1, 2, 3}},
		{"shortened", "1", "7", 30, []uint64{7, 8, 9}},
		{"shortened to the minimum", "1", "7", 4, []uint64{7, 8}},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Setenv("LINNET_LONG", test.long)
			t.Setenv(firstSeedVariable, test.first)
			if testing.Short() || raced && test.long == "" {
				test.want = []uint64{0}
			}
			if got := Seeds(t, 1, 2, test.longCount); !slices.Equal(got, test.want) {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}

func TestEveryAcceptanceRunRequiresItsNeeds(t *testing.T) {
	for value, want := range map[string]bool{"": false, "0": true, "1": true} {
		t.Setenv("LINNET_LONG", value)
		if got := isAcceptanceRun(); got != (want && !testing.Short()) {
			t.Errorf("LINNET_LONG=%s: got %t", value, got)
		}
	}
}
