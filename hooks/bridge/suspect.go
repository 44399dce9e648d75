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

// This file decides whether a failure is the fault of the message or of the target. The suspect is sent
// alone for half of its tries. Then the messages behind it are sent, until the target accepts one: the
// witness. The suspect is put aside only if it also fails its remaining tries. Without a witness, or
// without room on the shelf, everything waits. All of this runs in the carrier's send goroutine.

const (
	firstPause   = 50 * time.Millisecond // between two tries; it doubles
	longestPause = 3 * time.Second
	// briskTime is how long after a verdict the next suspect is tried without pauses: a client that sends
	// one bad message after another must not slow down the rest.
	briskTime = 10 * time.Second
	// shallowSearch is how many messages are tried as witnesses after each pause. Longer searches, which get
	// past a run of bad messages, take at most 1/searchShare of the time.
	shallowSearch = 2
	searchShare   = 20
	// mostVouched is how many messages that failed just before a witness need no witness of their own.
	mostVouched = 100
	// leastReach is how many messages are searched for a witness, however small the window.
	leastReach = 100

	// timeoutWeight is how many tries a timeout counts for, since all others wait as long.
	timeoutWeight = 4

	// While the target may be away, see SuspectOrAway, pauses are longer, and one witness is tried
	// after each. One that overtakes is tried only after overtakePause, or searchShare times as long
	// as a try takes: if the target came back just then, it would have that message too early.
	// Where only such witnesses wait, the first is tried after overtakePause.
	firstAwayPause   = 250 * time.Millisecond
	longestAwayPause = 10 * time.Second
	overtakePause    = 25 * time.Second
)

// inquiry is what the carrier remembers from one suspect to the next.
type inquiry struct {
	verdictAt time.Time // when a suspect was put aside last
	acquitted uint64    // suspects that were taken in the end; each voids what witnesses have shown
}

// doubts are what is known of a message that was sent alone.
type doubts struct {
	failures  int         // as a witness
	vouched   uint64      // 1 + inquiry.acquitted when a witness was taken right after it had failed
	overtaken []*underway // not nil if the target has it before these
}

// sortOut takes back the messages that the target has not finished, and decides on the first suspect.
func (c *carrier) sortOut() {
	if !c.drain() {
		return
	}
	back := c.takeBack()
	if len(back) == 0 {
		return
	}
	first := max(0, slices.IndexFunc(back, func(u *underway) bool { return IsSuspect(u.err) }))
	clientID := back[first].message.ClientID // whose order is kept
	first = slices.IndexFunc(back, func(u *underway) bool { return u.message.ClientID == clientID && u.err != nil })
	suspect := back[first]
	c.inbox.putBack(slices.Delete(back, first, first+1)...)
	c.examine(suspect)
}

// drain waits until the target holds no message, and reports whether the carrier goes on.
func (c *carrier) drain() bool {
	for c.held.Load() > 0 {
		select {
		case <-c.drained:
		case <-c.leaving:
			return false
		}
	}
	return true
}

// takeBack ends a recall, and returns the messages to resend, in order. They include a retained message
// that has overtaken another on its topic, because it must arrive last.
func (c *carrier) takeBack() []*underway {
	c.mu.Lock()
	back := c.back
	c.back = nil
	c.mu.Unlock()
	c.recalled.Store(false)
	slices.SortFunc(back, func(a, b *underway) int { return cmp.Compare(a.number, b.number) })
	retained, again := map[string][]*underway{}, back[:0]
	for _, u := range back {
		earlier := retained[u.message.Topic]
		switch {
		case u.err == nil && len(earlier) == 0:
			u.finish(nil)
			continue
		case u.err == nil:
			u.doubted().overtaken = earlier
		case u.message.Retain:
			retained[u.message.Topic] = append(earlier, u)
		}
		again = append(again, u)
	}
	return again
}

// examine sends a suspect until it is taken or put aside, or the carrier ends.
func (c *carrier) examine(u *underway) {
	t := trial{carrier: c, suspect: u, tries: 1, depth: shallowSearch, pauses: retry.Pauses{First: firstPause, Longest: longestPause}}
	t.awayPauses, t.overtookAt = retry.Pauses{First: firstAwayPause, Longest: longestAwayPause}, time.Now()
	left := c.refused.Tries - 1 // until the verdict, if there is a witness
	witnessed := c.isVouched(u)
	if !witnessed && mayBeAway(u.err) {
		c.stall(u.err)
	}
	for ; !witnessed || left > 0 || !t.convict(); left -= weight(u.err) {
		if !witnessed && (t.tries >= c.refused.Tries/2 || timedOut(u.err)) {
			if witnessed = t.search(); witnessed {
				left = c.refused.Tries - c.refused.Tries/2
			}
		}
		if !t.retry() {
			return
		}
	}
}

// isVouched reports whether the target accepted a witness right after the message had failed. What it
// reads changes only while the target holds no message.
func (c *carrier) isVouched(u *underway) bool {
	return u.doubts != nil && u.doubts.vouched == c.inquiry.acquitted+1
}

func timedOut(err error) bool { return errors.Is(err, context.DeadlineExceeded) }

// weight is how many of the tries after a witness a failure counts for.
func weight(err error) int {
	if timedOut(err) {
		return timeoutWeight
	}
	return 1
}

// trial is the examination of one suspect.
type trial struct {
	*carrier
	suspect *underway
	tries   int
	pauses  retry.Pauses
	depth   int       // of the next long search
	rested  time.Time // when that may begin

	awayPauses retry.Pauses
	took       time.Duration // the last try
	overtookAt time.Time     // when a witness that overtakes was tried last, or the trial began
	overtook   bool          // one has been tried
}

// errNoRoom is why a bridge waits although its target takes other messages.
var errNoRoom = errors.New("no room is left to put aside a message that keeps failing, so all wait: " +
	"send the refused messages again or delete them (linnet bridges refused), or raise refused.maximum_messages and maximum_bytes")

// convict puts the suspect aside, and reports whether there was room for it.
func (t *trial) convict() bool {
	u := t.suspect
	err := fmt.Errorf("failed %d times while the target took another message: %s", t.tries, u.err.Error())
	a := newAside(u, err, err)
	if !t.reserve(a) {
		wasStalled := t.stalled.Swap(true)
		err = fmt.Errorf("%w; it fails with: %s", errNoRoom, u.err.Error())
		if t.bridge.figures.target.Down(err); !wasStalled {
			t.bridge.log.Warn("a bridge waits for room among its refused messages", "topic", u.message.Topic, "client_id", u.message.ClientID, "err", err)
		}
		return false
	}
	t.recovered()
	t.inquiry.verdictAt = time.Now()
	t.refuse(a)
	return true
}

// retry sends the suspect once more, and reports whether it is still a suspect.
func (t *trial) retry() bool {
	u := t.suspect
	if mayBeAway(u.err) {
		t.awayPauses.Wait(t.leaving)
	} else if t.stalled.Load() || time.Since(t.inquiry.verdictAt) > briskTime {
		t.pauses.Wait(t.leaving)
	}
	if !t.mayGive() { // a pause of the bridge is no part of the try
		return false
	}
	began := time.Now()
	if !t.sendAlone(u) {
		return false
	}
	t.took = time.Since(began)
	if t.tries++; comesAgain(u.err) {
		return true
	}
	if u.err == nil {
		t.inquiry.acquitted++
	}
	t.recovered()
	u.finish(u.err)
	return false
}

// sendAlone sends a message while the target has no other, and waits for the outcome, which is
// in u.err then. It reports false if the carrier or the message's session has ended.
func (c *carrier) sendAlone(u *underway) bool {
	if !c.mayGive() || u.session.isClosed() {
		return false
	}
	c.lone.Store(u)
	c.give(u)
	if !c.drain() {
		return false
	}
	c.lone.Store(nil)
	return true
}

// search looks for a witness, and reports whether it has found one. If not, the target counts as away.
func (t *trial) search() bool {
	began, waiting, isGentle := time.Now(), t.inbox.all(), mayBeAway(t.suspect.err)
	var chosen []*underway
	switch {
	case isGentle:
		chosen = t.gentleCandidate(waiting)
	case began.Before(t.rested):
		chosen = candidates(waiting, t.suspect, shallowSearch)
	default:
		chosen, t.depth = candidates(waiting, t.suspect, t.depth), min(2*t.depth, 2*t.reach())
		defer func() { t.rested = time.Now().Add(searchShare * time.Since(began)) }()
	}
	failed := []*underway{t.suspect}
	for _, u := range chosen {
		switch {
		case !t.sendAlone(u):
			return false
		case comesAgain(u.err):
			u.doubted().failures++
			failed = append(failed, u)
		case u.err != nil:
			t.inbox.remove(u)
			u.finish(u.err)
		default:
			t.witness(u, waiting, failed)
			return true
		}
	}
	switch why := t.suspect.err; {
	case errors.Is(why, errRefusesAll):
		t.stallOnRefusals(why)
	case len(failed) == 1 && !isGentle:
		t.stall(fmt.Errorf("%w; the next message will show whether this one is at fault", why))
	default:
		t.stall(why)
	}
	isExhausted := len(failed) >= t.window || isGentle && 1+len(waiting) >= t.window
	if isExhausted && t.window < leastReach && !t.widened.Swap(true) {
		t.suspect.session.disconnect() // the next connection brings more
	}
	return false
}

// gentleCandidate returns at most one message to try as a witness: the one with the fewest failures
// among those that may be sent now.
func (t *trial) gentleCandidate(waiting []*underway) []*underway {
	all, pause := candidates(waiting, t.suspect, len(waiting)), max(overtakePause, searchShare*t.took)
	if len(all) > 0 && !t.overtook && t.overtakes(all[0], waiting) {
		pause = overtakePause // nothing else can end the wait
	}
	mayOvertake := time.Since(t.overtookAt) >= pause
	slices.SortStableFunc(all, func(a, b *underway) int { return a.failures() - b.failures() })
	for _, u := range all {
		if t.overtakes(u, waiting) {
			if !mayOvertake {
				continue
			}
			t.overtookAt, t.overtook = time.Now(), true
		}
		return []*underway{u}
	}
	return nil
}

// overtakes reports whether u, one of those waiting, must arrive after the suspect or another one.
func (t *trial) overtakes(u *underway, waiting []*underway) bool {
	isBefore := func(x *underway) bool { return orderMatters(x.message, u.message) } // true of u itself
	return isBefore(t.suspect) || waiting[slices.IndexFunc(waiting, isBefore)] != u
}

// stall treats the target as away, whatever state it reports, until it accepts a message.
func (c *carrier) stall(why error) {
	c.stalled.Store(true)
	c.Down(why)
}

// reach is how many messages the carrier takes from its session at a time: the window, unless
// that has turned out to hold no witness.
func (c *carrier) reach() int {
	if c.widened.Load() {
		return leastReach
	}
	return c.window
}

// candidates returns the first n messages to try as witnesses: the first of each other client,
// which overtake nothing, then the second of each, and so on.
func candidates(waiting []*underway, suspect *underway, n int) []*underway {
	type candidate struct {
		*underway
		place int
	}
	var all []candidate
	places := map[string]int{suspect.message.ClientID: 1}
	for _, u := range waiting {
		if u.isEarly() {
			continue
		}
		all = append(all, candidate{u, places[u.message.ClientID]})
		places[u.message.ClientID]++
	}
	slices.SortStableFunc(all, func(a, b candidate) int { return cmp.Or(a.place-b.place, a.failures()-b.failures()) })
	first := make([]*underway, min(n, len(all)))
	for i := range first {
		first[i] = all[i].underway
	}
	return first
}

// witness notes that the target has taken u, one of those waiting, right after others had failed.
// If it has overtaken any, it keeps its place until it is known what becomes of them.
func (t *trial) witness(u *underway, waiting, failed []*underway) {
	t.recovered()
	t.pauses = retry.Pauses{First: firstPause / 5, Longest: longestPause} // the target works, and others wait
	t.awayPauses.Reset()
	for _, x := range failed[:min(len(failed), mostVouched)] {
		x.doubted().vouched = t.inquiry.acquitted + 1
	}
	m := u.message
	overtaken := slices.DeleteFunc(append([]*underway{t.suspect}, waiting[:slices.Index(waiting, u)]...), func(x *underway) bool {
		return !orderMatters(x.message, m)
	})
	if len(overtaken) > 0 {
		u.doubted().overtaken = overtaken
		return
	}
	t.inbox.remove(u)
	u.finish(nil)
}

// orderMatters reports whether two messages must arrive in their order. Started is about all clients.
func orderMatters(a, b *Message) bool {
	return a.ClientID == b.ClientID || a.Retain && b.Retain && a.Topic == b.Topic || a.Event == Started || b.Event == Started
}

// recovered stops treating the target as away.
func (c *carrier) recovered() {
	if c.stalled.Load() && c.stalled.Swap(false) {
		if c.refusing.Swap(false) {
			c.bridge.log.Info("a bridge whose target refused every message continues")
		}
		c.Up()
	}
}

// catchUp finishes a message that was delivered early, now that its turn has come. If a message that it
// overtook has arrived since, it is sent again, so that the target gets it last.
func (c *carrier) catchUp(u *underway) {
	if !c.drain() {
		return
	}
	if c.recalled.Load() {
		c.inbox.putBack(u)
		return
	}
	overtaken := u.doubts.overtaken
	u.doubts.overtaken = nil
	if slices.ContainsFunc(overtaken, func(x *underway) bool { return x.arrived }) {
		u.parts = partOutcomes{}
		c.give(u)
		return
	}
	u.finish(nil)
	u.arrived = false // it arrived before those behind it, not since
}

func (u *underway) doubted() *doubts {
	if u.doubts == nil {
		u.doubts = new(doubts)
	}
	return u.doubts
}

// failures is how often the message has failed as a witness.
func (u *underway) failures() int {
	if u.doubts == nil {
		return 0
	}
	return u.doubts.failures
}

// isEarly reports whether the target has the message before its turn.
func (u *underway) isEarly() bool { return u.doubts != nil && u.doubts.overtaken != nil }
