package migration

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
)

// A conflict record is created for each peer that could not be asked about a new session, and for each peer
// that has a pending Will for it. The record also carries what the client does in the meantime that must
// affect the peer's session: a Clean Start, an UNSUBSCRIBE, or the end of a session without expiry. It
// therefore outlives the provisional session.
//
// A record that changes is replaced by a copy, so that a resolution of the old one no longer applies.

const (
	// conflictWindow is the maximum number of conflict records that await a resolution on one link.
	conflictWindow = 1024
	// maximumEndedConflicts limits, for each peer, the records whose provisional sessions have ended.
	maximumEndedConflicts = 100_000
)

// conflict records that a local session may have a counterpart at one peer. It is stored as JSON.
type conflict struct {
	Member      string `json:"member"`
	ClientID    string `json:"client_id"`
	Since       int64  `json:"since,omitempty"`        // when the session was created; 0 if unknown
	Leaves      bool   `json:"leaves,omitempty"`       // this member is leaving, and asks the peer to create a target
	ConnectedAt int64  `json:"connected_at,omitempty"` // the CONNECT that created the record; 0 if release 0.3.0 did

	// Set by a resolution that starts a merge.
	Target     *SessionInfo `json:"heir,omitempty"`
	Merges     bool         `json:"merges,omitempty"`
	TransferID uint64       `json:"bequest,omitempty"` // see InflightState
	Will       *Will        `json:"will,omitempty"`    // kept in case the in-flight state must be sent again
	// Awaits lists the third members whose messages are all that the merge still has to move.
	Awaits []string `json:"awaits,omitempty"`

	pendingChanges

	stored        bool
	sent          bool          // sent on the current link
	stateDueSince clock.Instant // when the transfer of in-flight state was scheduled
	stateSentOn   *Link         // the link on which the in-flight state was sent; nil while it is pending
}

// conflictSet holds the unresolved conflict records for one peer, by ClientID.
type conflictSet struct {
	unsent   map[string]*conflict
	awaiting map[string]*conflict // sent, and awaiting a resolution
	pruned   int                  // the number of records left after the last pruning
}

// get returns the latest record for a ClientID, or nil.
func (s *conflictSet) get(clientID string) *conflict {
	if d := s.unsent[clientID]; d != nil {
		return d
	}
	return s.awaiting[clientID]
}

func (s *conflictSet) len() int { return len(s.unsent) + len(s.awaiting) }

func (s *conflictSet) markUnsent() {
	for clientID := range s.awaiting {
		s.unsent[clientID] = s.get(clientID)
		s.unsent[clientID].sent = false
	}
	clear(s.awaiting)
}

// Connect describes a CONNECT that was accepted.
type Connect struct {
	ClientID       string
	Owner          string // of the session
	At             int64
	CleanStart     bool
	SessionPresent bool
	Answers        Answers // zero if no claim was needed
}

// SessionOpened creates the conflict records for the session that a client has just been given. If there are
// any, it then calls prepare. It must be called before the session is stored. A merge of that session is canceled.
func (c *Coordinator) SessionOpened(connect Connect, put PutFunc, prepare func()) {
	provisional := false
	notify := connect.Answers.unanswered | connect.Answers.haveWills
	var crowded []*Peer
	c.mu.Lock()
	resumed := c.merging[connect.ClientID]
	delete(c.merging, connect.ClientID)
	for _, p := range c.peers {
		set := &p.conflicts
		old := set.get(connect.ClientID)
		switch {
		case resumed != nil && resumed.Member == p.name:
			old = resumed
		case notify&p.bit == 0 && (old == nil || connect.SessionPresent && old.Owner == connect.Owner):
			continue
		}
		d := c.newConflict(p.name, &connect, old)
		c.storeLocked(d, put)
		set.unsent[connect.ClientID], provisional = d, true
		if len(set.unsent) > 2*set.pruned+conflictWindow {
			set.pruned, crowded = len(set.unsent), append(crowded, p)
		}
	}
	if provisional {
		c.updateAssignIDsLocked()
		c.wakeLinksLocked()
	}
	c.mu.Unlock()
	if provisional {
		prepare()
	}
	for _, p := range crowded {
		p.pruneConflicts()
	}
}

// newConflict returns the record for a CONNECT. old is the record that it replaces, or nil.
func (c *Coordinator) newConflict(member string, connect *Connect, old *conflict) *conflict {
	owner := connect.Owner
	d := &conflict{
		Member: member, ClientID: connect.ClientID, ConnectedAt: connect.At,
		pendingChanges: pendingChanges{Owner: owner, Clean: connect.CleanStart}, stored: c.config.Stored,
	}
	switch {
	case !connect.SessionPresent:
		d.Since, d.DiscardedAt = c.wallNow(), connect.Answers.discard.forOwner(owner).DiscardedAt
		if connect.CleanStart {
			d.DiscardedAt = d.ConnectedAt
		} else if old != nil {
			d.DiscardedAt = max(d.DiscardedAt, old.forOwner(owner).DiscardedAt)
		}
	case old != nil:
		d.Since, d.pendingChanges = old.Since, old.forOwner(owner)
	}
	return d
}

// SessionDiscarded records that a session has ended with its connection, as its client asked. That also
// discards the older session that the client meant to resume [MQTT-3.1.2-23], unless that has been used since
// connectedAt.
func (c *Coordinator) SessionDiscarded(clientID string, connectedAt int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.peers {
		p.amendLocked(clientID, nil, func(d *conflict) { d.DiscardedAt = connectedAt })
	}
}

// Unsubscribed records an UNSUBSCRIBE, which must apply to whichever of a client's two sessions survives. On a
// provisional session it travels with the conflict record. On a target it is remembered until the merge is
// complete, so that the merge does not bring the subscription back.
func (c *Coordinator) Unsubscribed(clientID string, filters []string, put PutFunc) {
	now := c.wallNow()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.peers {
		if before, isTarget := p.targets.byID[clientID]; isTarget {
			p.targets.byID[clientID] = before.with(filters, now)
		}
		p.amendLocked(clientID, put, func(d *conflict) { d.Unsubscribed = d.Unsubscribed.with(filters, now) })
	}
}

// amendLocked replaces the peer's record for a ClientID, if there is one, with a changed and unsent copy.
func (p *Peer) amendLocked(clientID string, put PutFunc, change func(*conflict)) {
	if old := p.conflicts.get(clientID); old != nil {
		d := *old
		d.sent = false
		change(&d)
		p.conflicts.unsent[clientID] = &d
		p.c.storeLocked(&d, put)
	}
}

// lastDiscard returns the latest discard of a ClientID that an unreachable peer has yet to learn of.
func (c *Coordinator) lastDiscard(clientID string) (last pendingChanges) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.peers {
		if d := p.conflicts.get(clientID); d != nil && d.DiscardedAt > last.DiscardedAt {
			last = pendingChanges{Owner: d.Owner, DiscardedAt: d.DiscardedAt}
		}
	}
	return last
}

// pruneConflicts drops the oldest records of ended sessions that exceed the limit.
func (p *Peer) pruneConflicts() {
	c, set := p.c, &p.conflicts
	c.mu.Lock()
	all := slices.Collect(maps.Values(set.unsent))
	c.mu.Unlock()
	ended := slices.DeleteFunc(all, func(d *conflict) bool { return c.HasSession(d.ClientID) })
	if len(ended) <= maximumEndedConflicts {
		return
	}
	slices.SortFunc(ended, func(a, b *conflict) int { return cmp.Compare(a.Since, b.Since) })
	excess := ended[:len(ended)-maximumEndedConflicts]
	for _, d := range excess {
		c.mu.Lock()
		if set.unsent[d.ClientID] == d {
			delete(set.unsent, d.ClientID)
			c.unstoreLocked(d)
			set.pruned--
		}
		c.mu.Unlock()
	}
	c.config.Log.Warn("too many sessions ended while a member is unreachable; it may keep the earliest of the discarded sessions and publish their "+
		"wills; restart or remove the member", "member", p.name, "clients", len(excess), "limit", maximumEndedConflicts)
}

func (d *conflict) recordName() string { return d.Member + "/" + d.ClientID }

// storeLocked writes a record, if its session is stored. If put is nil, nobody waits for the write.
func (c *Coordinator) storeLocked(d *conflict, put PutFunc) {
	switch {
	case !d.stored:
	case put != nil:
		put(d.recordName(), encode(d))
	default:
		c.host.PutConflict(d.recordName(), encode(d))
	}
}

func (c *Coordinator) unstoreLocked(d *conflict) {
	if d.stored {
		c.host.PutConflict(d.recordName(), nil)
	}
}

// Load restores a conflict record from an earlier run, or deletes it if it is for a former member. It is called
// after AddPeer and before any link comes up. It returns the record's ClientID, or "" for a malformed record.
func (c *Coordinator) Load(record []byte) (clientID string) {
	d := &conflict{stored: true}
	if json.Unmarshal(record, d) != nil {
		return ""
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch p := c.peerLocked(d.Member); {
	case p == nil:
		c.unstoreLocked(d)
	case d.Merges && d.Target != nil:
		c.merging[d.ClientID] = d
	default:
		p.conflicts.unsent[d.ClientID] = d
	}
	return d.ClientID
}
