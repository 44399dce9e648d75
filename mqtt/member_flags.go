package mqtt

// Members tell each other three facts about session conflicts, as one byte of flags that is sent whenever it
// changes. Together they ensure that, after a merge, a client does not receive again what it acknowledged in
// its provisional session.

// topicFlags is the topic of the control message that carries the flags.
const topicFlags = "$SYS/member/flags"

type linkFlags byte

const (
	// flagWantsIDs means that the sender has unresolved session conflicts, so QoS 1 messages need IDs.
	flagWantsIDs linkFlags = 1 << iota
	// flagSettled means that the sender has reported every client that connected while the receiver was unreachable,
	// and has sent the deduplication sets of their sessions.
	flagSettled
	// flagResume asks the receiver to send its backlog. It is never cleared on a link.
	flagResume
)

// sendFlags queues the flags if they have changed. The caller flushes.
func (l *link) sendFlags() {
	m := l.members
	m.mu.Lock()
	defer m.mu.Unlock()
	m.updateAssignIDsLocked()
	flags := l.sentFlags & flagResume
	if m.hasConflicts {
		flags |= flagWantsIDs
	}
	if l.conflicts.len() == 0 && len(l.stateTransfers.due) == 0 && l.stateTransfers.idle {
		flags |= flagSettled
	}
	if m.readyForBacklogsLocked() {
		flags |= flagResume
	}
	if l.hasFlags && flags != l.sentFlags {
		l.sentFlags = flags
		l.sendControl(topicFlags, true, []byte{byte(flags)})
	}
}

// handleFlags processes the peer's flags.
func (l *link) handleFlags(b []byte) {
	if len(b) == 0 {
		return
	}
	m, flags := l.members, linkFlags(b[0])
	m.mu.Lock()
	l.peerFlags = flags
	m.updateAssignIDsLocked()
	m.wakeLinksLocked()
	m.mu.Unlock()
	if flags&flagResume != 0 {
		l.resumeBacklog()
	}
}

// isSettledLocked reports whether the peer has nothing more to report about clients that connected to it. Members.mu is held.
func (l *link) isSettledLocked() bool {
	if !l.hasFlags {
		return l.stateTransfers.allKnown == nil
	}
	return l.peerFlags&flagSettled != 0
}

// readyForBacklogsLocked reports whether the sessions here know what their clients have acknowledged at other
// members. A backlog that arrived earlier would fill their queues with those messages. After a restart or an
// isolation, members that are not linked yet get peerTimeout to appear. m.mu is held.
func (m *Members) readyForBacklogsLocked() bool {
	late := m.server.clock.Now()-m.rejoinedAt >= instant(peerTimeout)
	for _, p := range *m.peers.Load() {
		if p.link == nil && !late || p.link != nil && !p.link.isSettledLocked() {
			return false
		}
	}
	return true
}

// resumeBacklog starts sending the QoS 1 and 2 messages that were queued when the link began.
func (l *link) resumeBacklog() {
	s := l.session
	s.mu.Lock()
	paused := l.paused
	l.paused = false
	s.unlock()
	if paused {
		s.sendWaiting()
	}
}

// updateAssignIDsLocked decides whether QoS 1 messages get IDs: they do while any member has session
// conflicts, or is unreachable and may have some. Messages with IDs are not batched, so they get none
// otherwise. m.mu is held.
func (m *Members) updateAssignIDsLocked() {
	conflicts, elsewhere := len(m.merging) > 0, false
	for _, p := range *m.peers.Load() {
		conflicts = conflicts || p.conflicts.len() > 0
		elsewhere = elsewhere || p.link == nil || p.link.peerFlags&flagWantsIDs != 0
	}
	m.assignIDs.Store(conflicts || elsewhere)
	if conflicts != m.hasConflicts {
		m.hasConflicts = conflicts
		m.wakeLinksLocked()
	}
}

// wakeLinksLocked makes every link check whether it has something to send. m.mu is held.
func (m *Members) wakeLinksLocked() {
	for _, p := range *m.peers.Load() {
		if p.link != nil {
			signal(p.link.wake)
		}
	}
}
