package kv

import "time"

// Submitters that wait for each result submit again soon after it, one by one. A sync that started with the
// first of them would make all the others wait for the following sync. So under concurrent load a sync is
// delayed, as with PostgreSQL's commit_delay, until it has as many submissions as the last syncs carried, but
// no longer than a sync takes.

const (
	// minDelayGroup is how many submissions a sync must have carried for the next ones to wait for as many.
	// Fewer may have coincided by chance.
	minDelayGroup = 8
	// maxCommitDelay bounds the wait when syncs are slow: a submitter that returns at all does so sooner.
	maxCommitDelay = time.Millisecond
)

// commitDelay decides how many submissions a sync waits for. It belongs to the Committer's loop, except for
// missing, which the Committer's lock guards.
type commitDelay struct {
	last, before int           // submissions that the last two syncs carried
	maxWait      time.Duration // the longest wait: how long the last sync took

	missing int           // submissions needed before full is signaled; 0: nobody is waiting
	full    chan struct{} // capacity 1
}

// record records the size and duration of a commit.
func (w *commitDelay) record(g *group, took time.Duration) {
	if g.sync {
		w.last, w.before, w.maxWait = g.awaited, w.last, min(took, maxCommitDelay)
	}
}

// submitted ends the wait if enough has arrived. It is called with the number of queued groups, and of
// submissions in the last of them.
func (w *commitDelay) submitted(groups, awaited int) {
	if w.missing > 0 && (groups > 1 || awaited >= w.missing) {
		w.missing = 0
		w.full <- struct{}{}
	}
}

// awaitGroup waits until as many submissions have arrived as are worth waiting for.
func (c *Committer) awaitGroup() {
	w := &c.delay
	if !c.shouldDelay(max(w.last, w.before)) {
		return
	}
	timer := time.NewTimer(w.maxWait)
	defer timer.Stop()
	select {
	case <-w.full:
		return
	case <-timer.C:
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if w.missing == 0 {
		<-w.full // they arrived just now
	}
	w.missing = 0
}

// shouldDelay reports whether fewer than n submissions are waiting for a sync, and more are worth waiting
// for.
func (c *Committer) shouldDelay(n int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n < minDelayGroup || c.closing || len(c.queue) != 1 || !c.queue[0].sync || c.queue[0].awaited >= n {
		return false
	}
	c.delay.missing = n
	return true
}
