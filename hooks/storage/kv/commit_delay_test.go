package kv_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/memory"
)

// slowDisk takes a time for each sync and notes how many submissions each carried.
func slowDisk(takes time.Duration, carried *[]int) kv.KV {
	return disk{Store: memory.New(), apply: func(b *kv.Batch, _ bool) error {
		*carried = append(*carried, b.Len())
		advance(takes)
		return nil
	}}
}

// commit submits and waits for the answer.
func commit(t *testing.T, c *kv.Committer, key string) {
	answer := make(chan error, 1)
	c.Submit(put(key), kv.Sync, func(err error) { answer <- err })
	if err := <-answer; err != nil {
		t.Error(err)
	}
}

// Submitters that wait for each result share syncs, even though they arrive one after the other.
func TestCommitDelay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const submitters = 20
		var carried []int
		c := start(t, once(slowDisk(time.Millisecond, &carried)), kv.Options{})
		end := time.Now().Add(100 * time.Millisecond)
		var wg sync.WaitGroup
		for i := range submitters {
			wg.Go(func() {
				for time.Now().Before(end) {
					advance(time.Duration(i+1) * 10 * time.Microsecond)
					commit(t, c, fmt.Sprint(i))
				}
			})
		}
		wg.Wait()
		for i, n := range carried[2 : len(carried)-2] { // the first do not know each other yet, the last are alone
			if n < submitters-1 {
				t.Errorf("sync %d carried %d of %d", i+2, n, submitters)
			}
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
}

// After a burst, two lone commits are delayed by at most the duration of a sync, and later ones not at all.
func TestCommitDelayEndsAfterABurst(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		disk time.Duration
		took []time.Duration // by one commit after the other
	}{
		{200 * time.Microsecond, []time.Duration{400 * time.Microsecond, 400 * time.Microsecond, 200 * time.Microsecond}},
		{10 * time.Millisecond, []time.Duration{11 * time.Millisecond, 11 * time.Millisecond, 10 * time.Millisecond}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var carried []int
			c := start(t, once(slowDisk(tc.disk, &carried)), kv.Options{})
			var wg sync.WaitGroup
			wg.Go(func() { commit(t, c, "first") })
			synctest.Wait() // the disk is busy, so the others all go into the next sync
			for i := range 20 {
				wg.Go(func() { commit(t, c, fmt.Sprint(i)) })
			}
			wg.Wait()
			for i, want := range tc.took {
				began := time.Now()
				commit(t, c, "alone")
				if took := time.Since(began); took != want {
					t.Errorf("disk of %v: commit %d took %v, want %v", tc.disk, i, took, want)
				}
			}
			if err := c.Close(); err != nil {
				t.Error(err)
			}
		})
	}
}
