package buffer

import (
	"bytes"
	"testing"
)

func TestBorrow(t *testing.T) {
	t.Parallel()
	for n, want := range map[int]int{0: Small, Small: Small, Small + 1: Large, Large: Large, Large + 1: Burst, Burst: Burst, Burst + 1: Burst + 1} {
		b := Borrow(n)
		if len(b) != 0 || cap(b) != want {
			t.Errorf("for %d bytes: length %d, capacity %d, want 0, %d", n, len(b), cap(b), want)
		}
		Release(b)
	}
}

func TestGrowAndShrink(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name                string
		held, room, n, want int
		resize              func(b []byte, n int) []byte
	}{
		{"grow nothing", 0, 0, 1, Small, Grow},
		{"grow where there is room", 1, 10, 9, 10, Grow},
		{"grow to the next size", Small, Small, 1, Large, Grow},
		{"grow a backlog to twice its size", Burst, Burst, 1, 2 * Burst, Grow},
		{"shrink an empty one", 0, Large, 0, 0, shrink},
		{"shrink one with a few bytes", 1, Large, 0, Small, shrink},
		{"shrink a small one", 1, Small, 0, Small, shrink},
		{"shrink one that is half full", Large / 2, Large, 0, Large, shrink},
		{"shrink one to less than its size", Large/2 - 1, Large, 0, Large/2 - 1, shrink},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			b := make([]byte, tt.held, tt.room)
			for i := range b {
				b[i] = byte(i)
			}
			held := bytes.Clone(b)
			if got := tt.resize(b, tt.n); cap(got) != tt.want || !bytes.Equal(got, held) {
				t.Errorf("%d bytes with room for %d, want %d with room for %d, the same ones", len(got), cap(got), len(held), tt.want)
			}
		})
	}
}

func shrink(b []byte, _ int) []byte { return Shrink(b) }
