package mqtt

import (
	"math/rand/v2"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/packets"
)

// transferredWill is the delayed Will Message of a provisional session. It moves to the target session, where
// the client's return cancels it.
type transferredWill struct {
	Connect  []byte `json:"connect"` // a CONNECT that carries the Will, without its fixed header
	Listener string `json:"listener,omitempty"`
	Remote   string `json:"remote,omitempty"`
	Due      int64  `json:"due"` // in microseconds since 1970
	// Interrupted means that the server ended the connection, so a Clean Start cancels the Will too.
	Interrupted bool `json:"interrupted,omitempty"`
}

// exportWill moves the session's delayed Will to its conflict record, which keeps it in case it must be sent
// again. It returns nil if there is none. s.mu is held.
func (s *session) exportWill(d *conflict) *transferredWill {
	m, will := s.server.members, s.detachWill()
	m.mu.Lock()
	defer m.mu.Unlock()
	if will != nil && m.merging[d.ClientID] == d {
		d.Will = will
		m.storeConflict(d, nil)
		s.save(nil)
	}
	return d.Will
}

// detachWill removes the delayed Will from the session and returns it, or nil. s.mu is held.
func (s *session) detachWill() *transferredWill {
	if s.will == nil {
		return nil
	}
	x := s.will.detach()
	if x != nil {
		s.will = nil
		s.scheduleLocked()
	}
	return x
}

// detach removes the Will Message from its client and encodes it. It returns nil if the Will can no longer be
// published.
func (w *delayedWill) detach() *transferredWill {
	c := w.client
	if c.storableWill(w.will) == nil {
		return nil
	}
	b, err := (&packets.Connect{Version: packets.V5, WillFlag: true, Will: *w.will}).Append(nil, packets.V5)
	if err != nil || !c.will.CompareAndSwap(w.will, nil) {
		return nil
	}
	_, head, _, _ := packets.ScanHeader(b) // we encoded it ourselves
	return &transferredWill{b[head:], c.listener, c.Remote().String(), clock.Microseconds(c.server.clock.Wall(w.due)), c.mayReturn()}
}

// forwardWill gives the Will Message of a connected client to the durable session that it will resume at the peer. It is for
// a provisional session that is not durable, and therefore not merged.
func (l *link) forwardWill(sess *session, to *sessionInfo) {
	s, c := l.members.server, sess.current()
	if c == nil {
		return
	}
	will := c.will.Load()
	if will == nil {
		return
	}
	x := (&delayedWill{client: c, will: will, due: s.clock.After(s.willDelay(will, true))}).detach()
	if x == nil {
		return
	}
	x.Interrupted = true
	heardAt := clock.Microseconds(s.clock.Wall(instant(c.lastReceived.Load())))
	l.sendControl(topicInflightState, true, asJSON(&bequest{
		targetAddress: to.addressFor(c.username), TransferID: rand.Uint64() | 1, LastPacketAt: heardAt, ConnectedAt: clock.Microseconds(c.connectedAt), Will: x,
	}))
}

// importWill replaces the Will of a session whose client is gone or being disconnected. It does nothing for
// nil. s.mu is held.
func (s *session) importWill(x *transferredWill, connectedAt int64) {
	pk := new(packets.Connect)
	if x == nil || pk.Decode(0, x.Connect, 0) != nil || !pk.WillFlag {
		return
	}
	if s.will != nil {
		s.will.client.will.Store(nil)
	}
	remote, _ := ParseRemote(x.Remote) // an unknown address matches no ACL rule on addresses
	will := s.offlineWill(&pk.Will, x.Listener, remote, s.server.clock.AtMicroseconds(x.Due))
	will.client.connectedAt = clock.FromMicroseconds(connectedAt)
	if x.Interrupted {
		will.client.ending = ErrInterrupted
	}
	s.setWill(will)
	s.scheduleLocked()
	s.save(nil)
}
