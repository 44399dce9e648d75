package mqtt

import (
	"context"
	"time"
)

// Once stopped subscribers have used up the memory budget, a healthy one has little more than guaranteedBytes, which a
// single read from a publisher can exceed. So the publishers of a small queue that is about to run out of memory wait
// until it is empty. If that takes longer than drainTime, its subscriber counts as stopped, and nobody waits for it again
// before it has caught up.
const (
	drainTime         = time.Second
	drainPollInterval = 2 * time.Millisecond
)

// drainDeadlineKey is the key of the instant until which publishers wait for a client's queue; 0 if none has begun to.
type drainDeadlineKey struct{}

// awaitedQueue is a session for which a reader waits after its current packet.
type awaitedQueue struct {
	session  *session
	deadline instant
}

// requestDrain makes the router's reader wait if the queue may lack the memory for a message after d. s.mu is held.
func (s *session) requestDrain(r *router, d *delivery) {
	mb := &s.server.memory
	isUnstoredAndOnline := s.backlog == nil && s.client != nil
	if !isUnstoredAndOnline || !mb.shortFor(s.tenant()) || !s.belongsToClient() || s.borrows(d) {
		return
	}
	deadline, _ := s.client.Value(drainDeadlineKey{}).(instant)
	if deadline != 0 && s.queue.len == 0 {
		deadline = 0
		s.client.SetValue(drainDeadlineKey{}, deadline)
	}
	isLarge := s.ownedBytes() >= max(guaranteedBytes, mb.limit()/reserveShare)
	if isLarge || s.queueRoom() >= 2*d.msg.size()+guaranteedBytes/2 {
		return
	}
	now := s.server.clock.Now()
	if deadline == 0 {
		deadline = now + instant(drainTime)
		s.client.SetValue(drainDeadlineKey{}, deadline)
	}
	if now < deadline {
		r.draining = &awaitedQueue{s, deadline}
	}
}

// awaitDrain pauses the reader as requestDrain has asked. It does not wait for its client's own queue, which
// needs its acknowledgments.
func (in *inbound) awaitDrain() {
	q := in.draining
	in.draining = nil
	continues := q.session != in.session()
	for continues && q.isDraining() {
		ctx, cancel := context.WithTimeout(context.Background(), drainPollInterval)
		continues = in.pauseUntil(ctx.Done())
		cancel()
	}
}

func (q *awaitedQueue) isDraining() bool {
	s := q.session
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.client != nil && s.queue.len > 0 && s.server.clock.Now() < q.deadline
}
