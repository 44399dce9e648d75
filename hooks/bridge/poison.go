package bridge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
)

// This file implements poison message detection. When a target fails a message with Suspect, either the
// message or the remote system is at fault. The forwarder finds out in these steps:
//
//   - It recalls all in-flight messages, and picks the first suspect (handleRecall).
//   - It sends the suspect alone for half of RefusedOptions.Tries (investigate).
//   - It sends later messages as probes, one at a time, until the target accepts one (findProbe). Messages of
//     other clients are tried first, because they may overtake the suspect.
//   - After a successful probe, it retries the suspect for the remaining attempts. If these also fail, the
//     suspect is a poison message and is dead-lettered (markPoison).
//
// If no probe succeeds, or the dead-letter queue is full, the target is treated as down and all messages stay
// queued. A probe that has overtaken a message that must precede it stays queued too, and is sent again if
// that message is delivered after all (finishEarly). All of this runs in the forwarder's sendLoop goroutine.

const (
	minBackoff = 50 * time.Millisecond // between two attempts; doubles each time
	maxBackoff = 3 * time.Second
	// fastRetryPeriod is how long after a poison message the next suspect is retried without backoff. A
	// client that sends one bad message after another must not slow down the rest.
	fastRetryPeriod = 10 * time.Second
	// shallowSearch is how many probes are sent after each backoff. Deeper searches, which get past a series
	// of bad messages, take at most 1/searchShare of the time.
	shallowSearch = 2
	searchShare   = 20
	// maxProbedFailures is how many messages that failed just before a successful probe need no probe of
	// their own.
	maxProbedFailures = 100
	// minProbeWindow is how many messages are available as probes, however small the window.
	minProbeWindow = 100

	// timeoutWeight is how many attempts a timeout counts as, since it delays all other messages.
	timeoutWeight = 4

	// While the target may be down (see SuspectOrAway), the backoff is longer and only one probe is sent each
	// time. A probe that would break message order is sent only after reorderDelay, or searchShare times the
	// duration of an attempt if that is longer: if the target recovered at that moment, it would receive the
	// probe too early. If all candidates would break the order, the first is sent after reorderDelay.
	minDownBackoff = 250 * time.Millisecond
	maxDownBackoff = 10 * time.Second
	reorderDelay   = 25 * time.Second
)

// poisonState is the detection state that carries over from one suspect to the next.
type poisonState struct {
	lastPoisonAt time.Time // when a poison message was last dead-lettered
	cleared      uint64    // suspects that were eventually accepted; each invalidates the results of earlier probes
}

// probeState is the extra state of a message that took part in poison message detection.
type probeState struct {
	failures    int         // how often it failed as a probe
	probedEpoch uint64      // 1 + poisonState.cleared, set when a probe succeeded right after this message failed
	overtaken   []*inflight // the earlier messages that it has overtaken; nil if none
}

// handleRecall takes back the messages that the target has not finished, and investigates the first suspect.
func (c *forwarder) handleRecall() {
	if !c.drain() {
		return
	}
	defer c.haltRetries()
	back := c.takeBack()
	if len(back) == 0 {
		return
	}
	first := max(0, slices.IndexFunc(back, func(u *inflight) bool { return IsSuspect(u.err) }))
	clientID := back[first].message.ClientID // start with this client's first failure, to preserve its order
	first = slices.IndexFunc(back, func(u *inflight) bool { return u.message.ClientID == clientID && u.err != nil })
	suspect := back[first]
	c.inbox.pushFront(slices.Delete(back, first, first+1)...)
	c.investigate(suspect)
}

// drain waits until the target has no outstanding message, and reports whether the forwarder is still
// running.
func (c *forwarder) drain() bool {
	for c.outstanding.Load() > 0 {
		select {
		case <-c.drained:
		case <-c.stopping:
			return false
		}
	}
	return true
}

// takeBack ends a recall, and returns the messages to resend, in order. They include a retained message
// that has overtaken another on its topic, because it must arrive last.
func (c *forwarder) takeBack() []*inflight {
	c.mu.Lock()
	back := c.returned
	c.returned = nil
	c.mu.Unlock()
	c.recalled.Store(false)
	slices.SortFunc(back, func(a, b *inflight) int { return cmp.Compare(a.sendSeq, b.sendSeq) })
	retained, again := map[string][]*inflight{}, back[:0]
	for _, u := range back {
		earlier := retained[u.message.Topic]
		switch {
		case u.err == nil && len(earlier) == 0:
			u.finish(nil)
			continue
		case u.err == nil:
			u.ensureProbe().overtaken = earlier
		case u.message.Retain:
			retained[u.message.Topic] = append(earlier, u)
		}
		again = append(again, u)
	}
	return again
}

// investigate retries a suspect until it is accepted or dead-lettered, or the forwarder stops.
func (c *forwarder) investigate(u *inflight) {
	t := investigation{forwarder: c, suspect: u, tries: 1, depth: shallowSearch, pauses: retry.Backoff{First: minBackoff, Longest: maxBackoff}}
	t.downPauses, t.overtookAt = retry.Backoff{First: minDownBackoff, Longest: maxDownBackoff}, time.Now()
	left := c.refused.Tries - 1 // attempts left before dead-lettering, once a probe has succeeded
	probed := c.failedBeforeProbe(u)
	if !probed && mayBeDown(u.err) {
		c.stall(u.err)
	}
	for ; !probed || left > 0 || !t.markPoison(); left -= weight(u.err) {
		if !probed && (t.tries >= c.refused.Tries/2 || timedOut(u.err)) {
			if probed = t.findProbe(); probed {
				left = c.refused.Tries - c.refused.Tries/2
			}
		}
		if !t.retry() {
			return
		}
	}
}

// failedBeforeProbe reports whether a probe succeeded right after the message failed. The fields that it
// reads change only while the target has no outstanding message.
func (c *forwarder) failedBeforeProbe(u *inflight) bool {
	return u.probe != nil && u.probe.probedEpoch == c.poison.cleared+1
}

func timedOut(err error) bool { return errors.Is(err, context.DeadlineExceeded) }

// weight returns how many attempts a failure counts as after a successful probe.
func weight(err error) int {
	if timedOut(err) {
		return timeoutWeight
	}
	return 1
}

// investigation is the state of poison message detection for one suspect.
type investigation struct {
	*forwarder
	suspect        *inflight
	tries          int
	pauses         retry.Backoff
	depth          int       // of the next deep search
	nextDeepSearch time.Time // the earliest time for the next deep search

	downPauses retry.Backoff
	took       time.Duration // duration of the last attempt
	overtookAt time.Time     // when an out-of-order probe was last sent, or the investigation began
	overtook   bool          // an out-of-order probe has been sent
}

// errNoRoom explains why a bridge is stalled although its target accepts other messages.
var errNoRoom = errors.New("a message keeps failing and the dead-letter queue is full, so forwarding is blocked; resend or delete the dead-lettered " +
	"messages (linnet bridges refused), or raise refused.maximum_messages and maximum_bytes")

// markPoison dead-letters the suspect, and reports whether there was space for it.
func (t *investigation) markPoison() bool {
	u := t.suspect
	err := fmt.Errorf("failed %d times while the target accepted another message: %s", t.tries, u.err.Error())
	a := newPendingDeadLetter(u, err, err)
	if !t.reserve(a) {
		wasStalled := t.stalled.Swap(true)
		err = fmt.Errorf("%w; the message fails with: %s", errNoRoom, u.err.Error())
		if t.bridge.stats.target.Down(err); !wasStalled {
			t.bridge.log.Warn("forwarding blocked: dead-letter queue full", "topic", u.message.Topic, "client_id", u.message.ClientID, "err", err)
		}
		return false
	}
	t.recovered()
	t.poison.lastPoisonAt = time.Now()
	u.leaveLine(err)
	t.refuse(a)
	return true
}

// retry sends the suspect once more, and reports whether it is still a suspect.
func (t *investigation) retry() bool {
	u := t.suspect
	if mayBeDown(u.err) {
		t.downPauses.Wait(t.stopping)
	} else if t.stalled.Load() || time.Since(t.poison.lastPoisonAt) > fastRetryPeriod {
		t.pauses.Wait(t.stopping)
	}
	if !t.waitUnpaused() { // time spent paused does not count toward the attempt
		return false
	}
	began := time.Now()
	if !t.sendAlone(u) {
		return false
	}
	t.took = time.Since(began)
	if u.deferred.Load() {
		t.recovered()
		return false
	}
	if t.tries++; isRedelivered(u.err) {
		return true
	}
	if u.err == nil {
		t.poison.cleared++
	}
	t.recovered()
	u.finish(u.err)
	return false
}

// sendAlone sends a message while the target has no other, waits for the result, and leaves it in u.err. It
// reports false if the forwarder has stopped or the message's connection has closed.
func (c *forwarder) sendAlone(u *inflight) bool {
	if !c.waitUnpaused() || u.session.isClosed() {
		return false
	}
	c.solo.Store(u)
	c.send(u)
	if !c.drain() {
		return false
	}
	c.solo.Store(nil)
	return true
}

// findProbe sends probes until one succeeds, and reports whether one did. If not, the target is treated as
// down.
func (t *investigation) findProbe() bool {
	t.addProbes(t.suspect) // there may be no other probes
	began, waiting, isCautious := time.Now(), t.inbox.all(), mayBeDown(t.suspect.err)
	var chosen []*inflight
	switch {
	case isCautious:
		chosen = t.cautiousCandidate(waiting)
	case began.Before(t.nextDeepSearch):
		chosen = candidates(waiting, t.suspect, shallowSearch)
	default:
		chosen, t.depth = candidates(waiting, t.suspect, t.depth), min(2*t.depth, 2*t.receiveWindow())
		defer func() { t.nextDeepSearch = time.Now().Add(searchShare * time.Since(began)) }()
	}
	failed := []*inflight{t.suspect}
	for _, u := range chosen {
		switch {
		case !t.sendAlone(u):
			return false
		case u.deferred.Load():
			t.inbox.remove(u)
		case isRedelivered(u.err):
			u.ensureProbe().failures++
			failed = append(failed, u)
		case u.err != nil:
			t.inbox.remove(u)
			u.finish(u.err)
		default:
			t.probeSucceeded(u, waiting, failed)
			return true
		}
	}
	if why := t.suspect.err; len(failed) == 1 && !isCautious {
		t.stall(fmt.Errorf("%w; the next message will show whether this is a poison message", why))
	} else {
		t.stall(why)
	}
	isExhausted := len(failed) >= t.window || isCautious && 1+len(waiting) >= t.window
	if isExhausted && t.window < minProbeWindow && !t.widened.Swap(true) {
		t.suspect.session.disconnect() // the next connection has a larger window
	}
	return false
}

// cautiousCandidate returns at most one probe for a target that may be down: the message with the fewest
// failures among those that may be sent now.
func (t *investigation) cautiousCandidate(waiting []*inflight) []*inflight {
	all, pause := candidates(waiting, t.suspect, len(waiting)), max(reorderDelay, searchShare*t.took)
	if len(all) > 0 && !t.overtook && t.overtakes(all[0], waiting) {
		pause = reorderDelay // nothing else can end the wait
	}
	mayOvertake := time.Since(t.overtookAt) >= pause
	slices.SortStableFunc(all, func(a, b *inflight) int { return a.failures() - b.failures() })
	for _, u := range all {
		if t.overtakes(u, waiting) {
			if !mayOvertake {
				continue
			}
			t.overtookAt, t.overtook = time.Now(), true
		}
		return []*inflight{u}
	}
	return nil
}

// overtakes reports whether sending the waiting message u now would break its order relative to the suspect
// or another waiting message.
func (t *investigation) overtakes(u *inflight, waiting []*inflight) bool {
	isBefore := func(x *inflight) bool { return orderMatters(x.message, u.message) } // true of u itself
	return isBefore(t.suspect) || waiting[slices.IndexFunc(waiting, isBefore)] != u
}

// stall treats the target as down, whatever state it reports, until it accepts a message.
func (c *forwarder) stall(why error) {
	c.stalled.Store(true)
	c.Down(why)
}

// receiveWindow returns how many messages the forwarder reads from its session at a time: the configured
// window, or minProbeWindow if the window was too small to contain a successful probe.
func (c *forwarder) receiveWindow() int {
	if c.widened.Load() {
		return minProbeWindow
	}
	return c.window
}

// candidates returns the first n messages to send as probes: the first message of every other client, which
// overtakes nothing, then the second of each, and so on.
func candidates(waiting []*inflight, suspect *inflight, n int) []*inflight {
	type candidate struct {
		*inflight
		place int
	}
	var all []candidate
	ranks := map[string]int{suspect.message.ClientID: 1}
	for _, u := range waiting {
		if u.isEarly() {
			continue
		}
		all = append(all, candidate{u, ranks[u.message.ClientID]})
		ranks[u.message.ClientID]++
	}
	slices.SortStableFunc(all, func(a, b candidate) int { return cmp.Or(a.place-b.place, a.failures()-b.failures()) })
	first := make([]*inflight, min(n, len(all)))
	for i := range first {
		first[i] = all[i].inflight
	}
	return first
}

// probeSucceeded records that the target has accepted the probe u right after the messages in failed. If u
// has overtaken other messages, it stays in the inbox until their outcome is known.
func (t *investigation) probeSucceeded(u *inflight, waiting, failed []*inflight) {
	t.recovered()
	t.pauses = retry.Backoff{First: minBackoff / 5, Longest: maxBackoff} // the target works, and others wait
	t.downPauses.Reset()
	for _, x := range failed[:min(len(failed), maxProbedFailures)] {
		x.ensureProbe().probedEpoch = t.poison.cleared + 1
	}
	m := u.message
	overtaken := slices.DeleteFunc(append([]*inflight{t.suspect}, waiting[:slices.Index(waiting, u)]...), func(x *inflight) bool {
		return !orderMatters(x.message, m)
	})
	if len(overtaken) > 0 {
		u.ensureProbe().overtaken = overtaken
		return
	}
	t.inbox.remove(u)
	u.finish(nil)
}

// orderMatters reports whether two messages must arrive in order. A Started event is ordered relative to all
// clients.
func orderMatters(a, b *Message) bool {
	return a.ClientID == b.ClientID || a.Retain && b.Retain && a.Topic == b.Topic || a.Event == Started || b.Event == Started
}

// recovered stops treating the target as down.
func (c *forwarder) recovered() {
	if c.stalled.Load() && c.stalled.Swap(false) {
		c.Up()
	}
}

// finishEarly finishes a message that was delivered out of order, once it reaches the front of the inbox. If
// a message that it overtook has been delivered since, it is sent again, so that the target receives it last.
func (c *forwarder) finishEarly(u *inflight) {
	if !c.drain() {
		return
	}
	if c.recalled.Load() {
		c.inbox.pushFront(u)
		return
	}
	overtaken := u.probe.overtaken
	u.probe.overtaken = nil
	u.parts = partOutcomes{}
	if slices.ContainsFunc(overtaken, func(x *inflight) bool { return x.deferred.Load() }) && u.holdBack(true) {
		return
	}
	if slices.ContainsFunc(overtaken, func(x *inflight) bool { return x.accepted }) {
		c.send(u)
		return
	}
	u.finish(nil)
	u.accepted = false // it was delivered before the messages behind it, not after them
}

func (u *inflight) ensureProbe() *probeState {
	if u.probe == nil {
		u.probe = new(probeState)
	}
	return u.probe
}

// failures returns how often the message has failed as a probe.
func (u *inflight) failures() int {
	if u.probe == nil {
		return 0
	}
	return u.probe.failures
}

// isEarly reports whether the message was delivered ahead of messages that must precede it.
func (u *inflight) isEarly() bool { return u.probe != nil && u.probe.overtaken != nil }
