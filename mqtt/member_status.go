package mqtt

import "time"

// MemberStatus describes another member as this one sees it.
type MemberStatus struct {
	Name string
	// Linked reports whether the link is up. Since is when that last changed.
	Linked bool
	Since  time.Time
	// Known reports whether the member's filters are known. While they are not, it is sent every message.
	Known bool
	// Stalled reports whether the link is up but the member has acknowledged no message for three seconds, as
	// happens when its disk is full or hangs.
	Stalled bool
	// Filters counts the member's filters and shared subscriptions.
	Filters int
	// Waiting counts the messages that are queued for the member, and Unanswered those in flight.
	Waiting      int
	WaitingBytes int64
	Unanswered   int
	// Sent counts the messages routed to the member since the server was created, and Dropped those among
	// them that it did not get. Received counts the messages from the member.
	Sent, Received, Dropped int64
	// RoundTrip is the round-trip time of the last PINGREQ.
	RoundTrip time.Duration
	// Err is why the last link ended or was rejected. It is nil while the link is up.
	Err error
}

// Status describes the other members, sorted by name. The result is empty before Serve.
func (m *Members) Status() []MemberStatus {
	peers := *m.peers.Load()
	all := make([]MemberStatus, len(peers))
	for i, p := range peers {
		all[i] = p.status()
	}
	return all
}

func (p *peer) status() MemberStatus {
	m, sess := p.members, p.session
	st := MemberStatus{
		Name: p.name, Known: p.lease.Load().Covers(m.server.clock.Now(), wallNow()),
		Sent: p.sent.Load(), Received: p.received.Load(), Dropped: sess.losses().Total(),
	}
	sess.mu.Lock()
	_ = sess.openQueueLocked() // publishers get the error
	st.Waiting, st.WaitingBytes, st.Unanswered = sess.queued(), sess.queuedBytes(), int(sess.window.used)
	st.Filters = sess.subscriptions.len() + m.peerFilters.Len(p.bit)
	sess.unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	st.Linked, st.Since, st.Err = p.link != nil, m.server.clock.Wall(p.since), p.err
	if st.Linked {
		st.RoundTrip, st.Stalled = p.link.pings.RoundTrip(), p.link.stalled.Load()
	}
	return st
}
