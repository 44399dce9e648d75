package kafka

import (
	"errors"
	"time"
)

// errStalled is why records come back when the client has sat on them.
var errStalled = errors.New("records have had no answer for a minute although Kafka is reachable; they are sent again on new connections")

// stallTime is how long records may wait beyond their linger. The client gives a request 20 s.
const stallTime = time.Minute

// cohort are the records that were under way at one moment. While other partitions go on, those of
// a stalled one are soon all that is left of it.
type cohort struct {
	number uint64 // they are counted
	left   int    // how many are still under way
}

// watch replaces a client that sits on records. It is started by Open and ends with Close.
//
// franz-go 1.22.4 can lose track of a batch for good: if its request fails while the next batch of
// the partition is being staged and the producer's epoch changes, undoStagedBatches moves
// batchDrainIdx past it.
func (t *Target) watch() {
	ticker := time.NewTicker(upPause)
	defer ticker.Stop()
	var before cohort
	since := time.Now()
	for {
		select {
		case <-t.ctx.Done():
			return
		case <-ticker.C:
		}
		now := t.oldest()
		if now.left == 0 || now != before || t.ping() != nil {
			before, since = now, time.Now()
		} else if time.Since(since) >= stallTime+t.linger {
			t.tell(t.explain("", errStalled))
			t.replaceClient(errStalled)
			since = time.Now()
		}
	}
}

// oldest returns the cohort, which is a new one if the last has ended.
func (t *Target) oldest() cohort {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.cohort.left == 0 {
		t.cohort = cohort{number: t.cohort.number + 1, left: t.underWay}
	}
	return t.cohort
}
