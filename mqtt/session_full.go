package mqtt

import "github.com/linnetmq/linnet/packets"

// A limit that nobody has set never leaves a gap in a session. The first QoS 1 or 2 message that does not fit seals the
// session instead: it takes no later one, and it ends. A durable session first delivers what it has, so its client gets
// an unbroken sequence, then 0x97, and then Session Present 0. Any other session ends at once.
//
// A restart must not forget the seal. So until that is known to be on disk, it is part of the commit of every message that
// the session drops, and the session does not end.

// sealedNotebook has a record for each sealed session, keyed by its number.
const sealedNotebook = "$full"

// sealState is how far a full session has come on its way to its end. It only grows.
type sealState byte

const (
	notSealed   sealState = iota
	sealPending           // the store may not have it yet
	sealStored
	sealEnding // a goroutine is ending the session
)

var errSessionFull = protocolErrorf(packets.ErrQuotaExceeded, "the session has ended because its queue was full; later messages were not queued")

func (s *session) isSealed() bool { return s.seal != notSealed }

// sealsAt reports whether d seals the session if it exceeds limits. s.mu is held.
func (s *session) sealsAt(d *delivery, limits queueLimits) bool {
	return d.qos > 0 && limits.policy == DefaultQueuePolicy && s.queued()-s.queue.qos0 < limits.messages && s.belongsToClient()
}

// markSealed seals the session, unless it is sealed or has ended. s.mu is held.
func (s *session) markSealed() {
	if s.isSealed() || s.ended {
		return
	}
	s.seal = sealStored
	if s.backlog != nil {
		s.seal = sealPending
		s.storeSeal()
	}
	s.server.stats.sessionsFull.Add(1)
	if !s.server.limitedWarnings.allows() {
		return
	}
	if s.durable() {
		s.server.log.Warn("session queue full; the session takes no more messages, and ends when its client has received the queued ones",
			"client_id", s.clientID, "queued", s.queued(), "queued_bytes", s.queuedBytes())
	} else {
		s.server.log.Warn("session queue full; disconnecting the client, which does not keep up with its messages",
			"client_id", s.clientID, "queued", s.queued(), "queued_bytes", s.queuedBytes())
	}
}

// storeSeal writes a pending seal. After a failure, session.rewrite calls it again. s.mu is held.
func (s *session) storeSeal() {
	if s.seal != sealPending {
		return
	}
	tx := s.server.options.Store.Begin()
	putNumber(tx, sealedNotebook, s.backlog.sessionID, 1)
	tx.Commit(StoreSynced, func(err error) {
		if s.server.repair.recordResult(err); err == nil {
			s.server.spawn(s.confirmSeal)
		}
	})
}

// dropIfSealed drops an arriving QoS 1 or 2 delivery if the session is sealed, and reports whether it did. A message that
// moves here is let in, since no other subscriber could take it, and it may have been acknowledged long ago. s.mu is held.
func (s *session) dropIfSealed(pub *publication, d *delivery) bool {
	if !s.isSealed() || d.qos == 0 || pub.isMove {
		return false
	}
	if s.seal == sealPending {
		st := pub.router.begin()
		putNumber(st.tx, sealedNotebook, s.backlog.sessionID, 1)
		st.seals = true
	}
	s.discardArriving(pub, *d, DropQueueFull)
	return true
}

// sealIfOverfull is called after a move, which no default limit stops. A move needs no more space in a durable session,
// but it can take a whole stored queue into the memory of any other. s.mu is held.
func (s *session) sealIfOverfull(d *delivery, limits queueLimits) {
	if !s.durable() && s.backlog == nil && s.sealsAt(d, limits) && !limits.allow(s.queued()-1, s.queuedBytes(), 0) {
		s.markSealed()
	}
}

// hasMessagesLeft reports whether a QoS 1 or 2 message may still be queued or in flight. s.mu is held.
func (s *session) hasMessagesLeft() bool {
	if b := s.backlog; b != nil && (!b.opened.Load() || !b.idle() || b.stable < b.next || len(b.moving) > 0) {
		return true
	}
	return s.queue.len > s.queue.qos0 || s.window.used > 0
}

// endIfDelivered starts to end a sealed session that has nothing left to wait for. unlock calls it.
func (s *session) endIfDelivered() {
	isConnecting := s.client != nil && s.online.Load() == nil
	if s.ended || s.ending || isConnecting || s.durable() && s.hasMessagesLeft() {
		return
	}
	s.seal = sealEnding
	server := s.server
	server.spawn(func() { // if the server stops first, the next one finds the seal
		select {
		case <-server.serving:
			server.registry.remove(s) // before the client learns of it, and reconnects
			server.deleteSession(s, errSessionFull)
		case <-server.stopping:
		}
	})
}
