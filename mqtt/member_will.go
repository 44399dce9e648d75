package mqtt

import "github.com/linnetmq/linnet/packets"

// bequeathedWill is the delayed Will Message of a stand-in. The heir has it from then on, since the client's return
// there cancels it.
type bequeathedWill struct {
	Connect  []byte `json:"connect"` // a CONNECT with it, without the fixed header
	Listener string `json:"listener,omitempty"`
	Remote   string `json:"remote,omitempty"`
	Due      int64  `json:"due"` // in microseconds since 1970
}

// bequeathWill moves it from the session to its doubt, which keeps it for the next link; nil if there is none. s.mu is held.
func (s *session) bequeathWill(d *doubt) *bequeathedWill {
	m, will := s.server.members, s.giveUpWill()
	m.mu.Lock()
	defer m.mu.Unlock()
	if will != nil && m.merging[d.ClientID] == d {
		d.Will = will
		m.storeDoubt(d, nil)
		s.save(nil)
	}
	return d.Will
}

// giveUpWill takes it from the session; nil if that has none to give. s.mu is held.
func (s *session) giveUpWill() *bequeathedWill {
	w := s.will
	if w == nil || w.client.storableWill(w.will) == nil {
		return nil
	}
	b, err := (&packets.Connect{Version: packets.V5, WillFlag: true, Will: *w.will}).Append(nil, packets.V5)
	if err != nil || !w.client.will.CompareAndSwap(w.will, nil) {
		return nil
	}
	s.will = nil
	s.scheduleLocked()
	_, head, _, _ := packets.ScanHeader(b) // it was encoded here
	return &bequeathedWill{b[head:], w.client.listener, w.client.Remote().String(), microsecondsOf(s.server.clock.wall(w.due))}
}

// takeWill gives one to a session without a client, in place of its own; x may be nil. s.mu is held.
func (s *session) takeWill(x *bequeathedWill) {
	pk := new(packets.Connect)
	if x == nil || s.client != nil || pk.Decode(0, x.Connect, 0) != nil || !pk.WillFlag {
		return
	}
	if s.will != nil {
		s.will.client.will.Store(nil)
	}
	remote, _ := ParseRemote(x.Remote) // an unknown one matches no rule about addresses
	s.keepWill(s.offlineWill(&pk.Will, x.Listener, remote, s.server.clock.atMicroseconds(x.Due)))
	s.scheduleLocked()
	s.save(nil)
}
