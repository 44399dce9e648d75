package kv_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/memory"
)

// watchful is an engine that notices by itself that the store is lost.
type watchful struct {
	disk
	lost chan error
}

func (w watchful) Fenced() <-chan error { return w.lost }

// A lost store is not opened again, and nothing is written to it any more, however the
// Committer hears of it.
func TestCommitterLostStore(t *testing.T) {
	t.Parallel()
	taken := fmt.Errorf("%w: taken by another", kv.ErrFenced)
	for _, test := range []struct {
		name  string
		apply error // of the first store
		open  error // of the second one
		says  error // the first one says it unasked
		opens int
	}{
		{name: "in Apply", apply: taken, opens: 1},
		{name: "when it is opened anew", apply: errors.New("connection refused"), open: taken, opens: 2},
		{name: "without being asked", says: taken, opens: 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				opens, applied, closes := 0, 0, 0
				var state error
				store := watchful{lost: make(chan error, 1), Store: memory.New(), closes: &closes, apply: func(*kv.Batch, bool) error {
					applied++
					return test.apply
				}}
				c := start(t, func() (kv.KV, error) {
					opens++
					if opens > 1 && test.open != nil {
						return nil, test.open
					}
					return store, nil
				}, kv.Options{OnState: func(err error) { state = err }})
				if test.says != nil {
					store.lost <- test.says
				} else {
					c.Submit(put("a"), kv.Sync, nil)
				}
				advance(time.Minute)
				synctest.Wait()
				before := applied
				var late error
				c.Submit(put("b"), kv.Sync, func(err error) { late = err })
				advance(time.Minute)
				synctest.Wait()
				if !errors.Is(late, kv.ErrFenced) || !errors.Is(late, kv.ErrNotTried) {
					t.Errorf("a later submission: %v, want ErrFenced and ErrNotTried", late)
				}
				if !errors.Is(state, kv.ErrFenced) || !errors.Is(c.Err(), kv.ErrFenced) {
					t.Errorf("OnState heard %v, Err is %v; want ErrFenced", state, c.Err())
				}
				if opens != test.opens || closes != 1 || applied != before {
					t.Errorf("opened %d times, want %d; closed %d times, want once; %d batches applied afterwards, want none", opens, test.opens, closes, applied-before)
				}
				if err := c.Close(); !errors.Is(err, kv.ErrFenced) {
					t.Errorf("Close = %v, want ErrFenced", err)
				}
			})
		})
	}
}
