package migration

import (
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
)

// mergeIdleTimeout is how long a linked peer must send nothing about merges before they are considered
// complete. It must be longer than mergeTimeout.
const mergeIdleTimeout = 15 * time.Second

// mergeTargets holds the local sessions into which a peer may be merging its own.
type mergeTargets struct {
	byID         map[string]Unsubscribed // what each client has unsubscribed from during the merge
	lastActivity clock.Instant           // when the last conflict report or transfer record arrived
}

// addTarget records that the peer may merge its session into a local one.
func (l *Link) addTarget(sess Session, source *SessionInfo) {
	if source.Expiry == 0 {
		return
	}
	targets, durable := &l.peer.targets, sess.State().Expiry > 0
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	if targets.byID == nil {
		targets.byID = make(map[string]Unsubscribed)
	}
	if _, known := targets.byID[source.ClientID]; !known {
		targets.byID[source.ClientID] = nil
	}
	targets.lastActivity = l.c.now()
	if durable {
		l.transfers.expect(source.ClientID)
	}
}

// HandleRecord handles a transfer record from the peer. It reports whether the record carries a message or
// subscriptions, which the caller must then give to the target session. ended lists the filters from which the
// client has unsubscribed during the merge. After importing subscriptions, the caller calls SubscriptionsArrived.
func (l *Link) HandleRecord(r *TransferRecord, now clock.Instant) (forTarget bool, ended Unsubscribed) {
	if r.BarrierAck == 0 && !r.Quiescence {
		l.c.mu.Lock()
		l.peer.targets.lastActivity, ended = now, l.peer.targets.byID[r.ClientID]
		l.c.mu.Unlock()
	}
	switch {
	case r.Barrier != 0:
		l.c.config.Go(func() { l.answerBarrier(r.Barrier) })
	case r.BarrierAck != 0:
		l.handleBarrierAck(r)
	default:
		return true, ended
	}
	return false, nil
}

// SubscriptionsArrived unblocks the CONNECTs that wait for a session's subscriptions.
func (l *Link) SubscriptionsArrived(clientID string) {
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	l.transfers.markArrived(clientID)
}

// expireTargets forgets the merge targets after mergeIdleTimeout.
func (l *Link) expireTargets(now clock.Instant) {
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	if now-max(l.peer.targets.lastActivity, l.startedAt) >= clock.Instant(mergeIdleTimeout) {
		l.peer.targets.byID = nil
		l.transfers.releaseWaiters()
	}
}

// isTargetLocked reports whether a linked peer may be merging a session into the local one.
func (c *Coordinator) isTargetLocked(clientID string) bool {
	for _, p := range c.peers {
		if _, isTarget := p.targets.byID[clientID]; isTarget && p.link != nil {
			return true
		}
	}
	return false
}
