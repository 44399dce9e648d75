package mqtt

import (
	"errors"
	"fmt"
	"slices"
)

// Leave starts moving all durable sessions to the other members, with their subscriptions and their QoS 1 and
// 2 messages. Delayed messages and the queues of collectors are not moved. Each session's client is
// disconnected once. From now on, a client that would get a new durable session here is rejected.
//
// The member may be stopped and removed when Leaving counts no sessions, Status shows no queued or in-flight
// messages, and no other member is Copying. A restart cancels leaving, but moves that have started continue.
// Calling Leave twice has no effect.
func (m *Members) Leave() error {
	if m.proxy == nil {
		return errors.New("leave: MembersOptions.HandOn is required so that clients can reach their moved sessions")
	}
	if len(*m.peers.Load()) == 0 {
		return fmt.Errorf("leave: %w: no other members are configured", ErrMemberAway)
	}
	if name := m.anyUnlinked(); name != "" && !m.coordinator.Leaving() {
		return fmt.Errorf("leave: %w: wait until %s is linked, or remove it", ErrMemberAway, name)
	}
	m.coordinator.Leave()
	return nil
}

// Leaving reports whether Leave was called and, if so, how many durable client sessions remain. It scans all
// sessions.
func (m *Members) Leaving() (leaving bool, sessions int) {
	if !m.coordinator.Leaving() {
		return false, 0
	}
	return true, len(migrationHost{m}.DurableSessions())
}

// Copying reports whether the server is fetching the retained messages or histories of a member whose link
// has just come up. A leaving member must not be stopped while another member is copying.
func (m *Members) Copying() bool {
	behind := m.server.histories.links.isBehind()
	m.mu.Lock()
	defer m.mu.Unlock()
	return behind || slices.ContainsFunc(*m.peers.Load(), func(p *peer) bool { return p.link != nil && !p.retainedSynced })
}
