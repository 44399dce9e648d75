package migration

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
)

// A provisional session's InflightState must reach the target before the client does. It therefore bypasses
// the peer's queue, and the client's CONNECT at the target waits for it.

const (
	// partBytes limits the dedup keys in one part of an in-flight state.
	partBytes = 8 << 10
	// exportTimeout is how long a transfer waits for the store to commit what the client has published.
	exportTimeout = time.Second
)

// stateTransfers tracks the transfers of in-flight state on one link, in both directions.
type stateTransfers struct {
	due  []*conflict   // the merges whose state has yet to be sent on this link
	wake chan struct{} // capacity 1; wakes sendInflightStates
	idle bool          // sendInflightStates has sent everything that it took from due

	awaited  map[string]chan struct{} // by ClientID; closed when the state has arrived
	allKnown chan struct{}            // closed, then set to nil, when the peer has reported all its provisional sessions
}

// scheduleInflightStateLocked blocks a merge until its in-flight state has been sent, or sent again.
func (l *Link) scheduleInflightStateLocked(d *conflict) {
	d.stateSentOn, d.stateDueSince = nil, l.c.now()
	l.transfers.due = append(l.transfers.due, d)
	signal(l.transfers.wake)
}

// sendInflightStates sends the state of all unfinished merges, and then of each new one, until the link ends.
func (l *Link) sendInflightStates() {
	c := l.c
	c.mu.Lock()
	for _, d := range c.merging {
		if d.Member == l.peer.name {
			l.scheduleInflightStateLocked(d)
		}
	}
	c.mu.Unlock()
	var due []*conflict
	for announced := false; ; {
		c.mu.Lock()
		due, l.transfers.due, l.transfers.idle = append(due, l.transfers.due...), nil, false
		c.mu.Unlock()
		due = slices.DeleteFunc(due, l.sendInflightState)
		c.mu.Lock()
		l.transfers.idle = len(due) == 0
		c.mu.Unlock()
		l.conn.Wake() // for flagSettled
		if !announced && l.allResolved() {
			announced = true
			l.conn.Send(linkproto.TopicInflightState, false, nil)
		}
		l.conn.Flush()
		var again <-chan time.Time
		if len(due) > 0 || !announced {
			again = time.After(pollInterval)
		}
		select {
		case <-l.conn.Done():
			return
		case <-l.transfers.wake:
		case <-again:
		}
	}
}

// allResolved reports whether there are no unresolved conflicts with the peer.
func (l *Link) allResolved() bool {
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	return l.peer.conflicts.len() == 0
}

// sendInflightState sends the state for one merge. It returns false if the state is not available yet.
func (l *Link) sendInflightState(d *conflict) bool {
	c := l.c
	c.mu.Lock()
	active, late, id := c.merging[d.ClientID] == d, c.now()-d.stateDueSince >= clock.Instant(exportTimeout), d.TransferID
	c.mu.Unlock()
	if sess := c.host.Session(d.ClientID); sess != nil && active {
		state := sess.ExportInflightState(d.Leaves, late, func(will *Will) bool { return c.keepWill(d, will) })
		if state == nil {
			return false
		}
		c.mu.Lock()
		state.Address, state.TransferID, state.Will = d.Target.addressFor(state.Owner), id, d.Will
		c.mu.Unlock()
		for ; len(state.Acked) > partBytes; state.Acked = state.Acked[partBytes:] {
			l.conn.SendPaced(linkproto.TopicInflightState, true, encode(&InflightState{Address: state.Address, Acked: state.Acked[:partBytes]}))
		}
		l.conn.SendPaced(linkproto.TopicInflightState, true, encode(state))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if d.TransferID == id {
		d.stateSentOn = l
		signal(l.wakeMerges)
	}
	return true
}

// keepWill stores a session's delayed Will in its conflict record, unless the merge was canceled.
func (c *Coordinator) keepWill(d *conflict, will *Will) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.merging[d.ClientID] != d {
		return false
	}
	d.Will = will
	c.storeLocked(d, nil)
	return true
}

// handleInflightState handles a linkproto.TopicInflightState message. Malformed parts are ignored.
func (l *Link) handleInflightState(body []byte, isPart bool) {
	c, state := l.c, new(InflightState)
	if !isPart {
		c.mu.Lock()
		defer c.mu.Unlock()
		l.transfers.markAllKnown()
		c.wakeLinksLocked()
		return
	}
	if json.Unmarshal(body, state) != nil || slices.Contains(state.Flows, nil) {
		return
	}
	c.host.ImportInflightState(state)
	if state.TransferID == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !state.Subscribes {
		l.transfers.markArrived(state.ClientID)
	}
	if d := c.merging[state.ClientID]; d != nil { // the target is being merged itself, so pass the state on
		d.TransferID = state.TransferID
		if p := c.peerLocked(d.Member); p != nil && p.link != nil {
			p.link.scheduleInflightStateLocked(d)
		}
	}
}

func (t *stateTransfers) expect(clientID string) {
	if t.awaited == nil {
		t.awaited = make(map[string]chan struct{})
	}
	if t.awaited[clientID] == nil {
		t.awaited[clientID] = make(chan struct{})
	}
}

func (t *stateTransfers) markArrived(clientID string) {
	if arrived := t.awaited[clientID]; arrived != nil {
		close(arrived)
		delete(t.awaited, clientID)
	}
}

func (t *stateTransfers) markAllKnown() {
	if t.allKnown != nil {
		close(t.allKnown)
		t.allKnown = nil
	}
}

// releaseWaiters unblocks all waiting CONNECTs.
func (t *stateTransfers) releaseWaiters() {
	t.markAllKnown()
	for clientID := range t.awaited {
		t.markArrived(clientID)
	}
}

// AwaitInflightState blocks a CONNECT, for at most ClaimTimeout, while a linked peer may have in-flight state
// for its session.
func (c *Coordinator) AwaitInflightState(clientID string) {
	var late <-chan time.Time
	for next := c.pendingTransfer(clientID); next != nil; next = c.pendingTransfer(clientID) {
		if late == nil {
			late = time.After(ClaimTimeout)
		}
		select {
		case <-next:
		case <-late:
			return
		}
	}
}

// pendingTransfer returns the channel that a CONNECT must wait for next, or nil.
func (c *Coordinator) pendingTransfer(clientID string) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.peers {
		switch l := p.link; {
		case l == nil:
		case l.transfers.awaited[clientID] != nil:
			return l.transfers.awaited[clientID]
		case l.transfers.allKnown != nil:
			return l.transfers.allKnown
		}
	}
	return nil
}
