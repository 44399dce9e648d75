package kafka

import (
	"errors"
	"time"
)

// errStalled fails records that the client has held for too long.
var errStalled = errors.New("records were not acknowledged for a minute although Kafka is reachable; resending them on new connections")

// stallTime is how long records may wait beyond their linger. The client's request timeout is 20 s.
const stallTime = time.Minute

// cohort is the set of records that were in flight at one moment. While other partitions make progress, the
// records of a stalled partition soon are its only remaining members.
type cohort struct {
	number uint64 // increases with each cohort
	left   int    // how many are still in flight
}

// watch replaces a client that has stalled. It is started by Open and stopped by Close.
//
// franz-go 1.22.4 can lose track of a batch permanently: if its request fails while the next batch of the
// partition is being staged and the producer's epoch changes, undoStagedBatches moves batchDrainIdx past it.
func (t *Target) watch() {
	ticker := time.NewTicker(upCheckInterval)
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
			t.reportState(t.explain("", errStalled))
			t.replaceClient(errStalled)
			since = time.Now()
		}
	}
}

// oldest returns the current cohort, starting a new one if the previous one has finished.
func (t *Target) oldest() cohort {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.cohort.left == 0 {
		t.cohort = cohort{number: t.cohort.number + 1, left: t.inflight}
	}
	return t.cohort
}
