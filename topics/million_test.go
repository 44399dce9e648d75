//go:build !race

package topics

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/linnetmq/linnet/test/need"
)

// The race detector would make minutes of it.

// A million filters are put and half of them deleted again while readers find at
// once what is there; at the end the naive matcher agrees.
func TestMillionFilters(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	const n = 1_000_000
	var idx Index[int, int]
	var put, deleted atomic.Int64 // all below put are there, but the even ones below deleted
	var reader sync.WaitGroup
	reader.Go(func() {
		for i := 0; deleted.Load() < n && !t.Failed(); i += 7919 {
			if have := int(put.Load()); have > 0 {
				i := i%have | 1
				if got := idx.Match(crowdTopic(i), nil); !slices.Equal(got, []int{i}) {
					t.Errorf("%q leads to %v, want %d", crowdTopic(i), got, i)
				}
			}
		}
	})
	for i := 0; i < n; i += 2 {
		idx.Put(crowdFilter(i+1), i+1, i+1)
		idx.Put(crowdFilter(i), i, i)
		put.Store(int64(i + 1))
	}
	if idx.Len() != n {
		t.Errorf("%d filters, want %d", idx.Len(), n)
	}
	for i := 0; i < n; i += 2 {
		if !idx.Delete(crowdFilter(i), i) {
			t.Fatalf("%q was not there", crowdFilter(i))
		}
		deleted.Store(int64(i + 2))
	}
	reader.Wait()
	for _, i := range []int{0, 1, 10, 11, 499_999, 500_000, n - 1, n} {
		topic, want := crowdTopic(i), []int(nil)
		for j := 1; j < n; j += 2 {
			if Match(crowdFilter(j), topic) {
				want = append(want, j)
			}
		}
		if got := idx.Match(topic, nil); !slices.Equal(got, want) {
			t.Errorf("%q leads to %v, want %v", topic, got, want)
		}
	}
}
