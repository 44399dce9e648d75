package mqtt

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/mqtt/internal/dispatch"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// DeadLetter is a message that the workers of a consumer group cannot process.
type DeadLetter struct {
	// Packet is the message as it was published, with its full topic and its remaining Message Expiry Interval. It may be
	// kept, but its slices must not be modified.
	Packet *packets.Publish
	// ClientID identifies the publisher.
	ClientID string
	// At is when it was queued, to the second.
	At time.Time
	// Reason describes the failure.
	Reason string
	// Unmatched reports that no worker has failed at it: the group's filter has changed. That can affect the whole backlog
	// at once, and the group stops if too many of these cannot be stored.
	Unmatched bool
}

// deadLetterCause is why a message is dead-lettered, or notDead.
type deadLetterCause = dispatch.Cause

const notDead deadLetterCause = 0

// deadLetterDropReason returns the reason under which a dead letter is counted as dropped.
func deadLetterDropReason(c deadLetterCause) DropReason {
	switch c {
	case dispatch.CauseTooLarge:
		return DropTooLarge
	case dispatch.CauseSessionEnded:
		return DropSessionEnded
	default:
		return DropRefused
	}
}

// describeDeadLetter returns DeadLetter.Reason.
func describeDeadLetter(m *heldMessage, c deadLetterCause) string {
	switch c {
	case dispatch.CauseAttempts:
		if m.WasBlocking() {
			return fmt.Sprintf("it blocked its key for %d attempts; it may be valid if the workers had an outage", m.Attempts())
		}
		return fmt.Sprintf("workers disconnected or timed out %d times without acknowledging it, while they acknowledged other messages", m.Attempts())
	case dispatch.CauseSkipped:
		return fmt.Sprintf("an operator skipped it after %d attempts", m.Attempts())
	case dispatch.CauseFilterChanged:
		return "the group's filter has changed, and no longer matches it"
	case dispatch.CauseTooLarge:
		return "it exceeds the Maximum Packet Size of the workers"
	case dispatch.CauseSessionEnded:
		return "it was sent at QoS 2 to a worker whose session has ended, and may have been processed"
	case dispatch.CauseUndeliverable:
		return "it was bound to a worker whose ACL, Maximum Packet Size or queue limit no longer allows it, and may have been processed"
	default:
		text := fmt.Sprintf("a worker rejected it with reason code 0x%02X (%s)", byte(c), packets.Code(c))
		if reason := m.reasonString(); reason != "" {
			text += fmt.Sprintf(": %q", reason)
		}
		return text
	}
}

// maximumRejection limits the bytes of a worker's Reason String in a dead letter.
const maximumRejection = 500

// recordRejection saves the Reason String of a negative PUBACK or PUBREC that the session is about to handle.
func (s *session) recordRejection(c *Client, reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, w := range s.workerList() {
		if w.client == c {
			w.rejection = strings.Clone(sanitizeString(reason, maximumRejection))
		}
	}
}

// rejectionFor returns the Reason String that goes with a cause. s.mu is held.
func (s *session) rejectionFor(why deadLetterCause) string {
	if workers := s.workerList(); len(workers) > 0 && packets.Code(why).Failed() {
		return workers[0].rejection
	}
	return ""
}

// returnDeadLetter moves a delivery that no other worker may get [MQTT-4.8.2-5] [MQTT-4.8.2-6] from a worker's session to
// its consumer group, which dead-letters it. It returns false if there is no such group. s.mu is held.
func (s *session) returnDeadLetter(d delivery, why deadLetterCause) bool {
	if d.group.declaredQueue() == nil || s.backlog.commitPending(&d) {
		return false
	}
	s.startMove(&move{delivery: d, deadLetter: why, rejection: s.rejectionFor(why)})
	return true
}

// releaseReturned sends a PUBREL for a QoS 2 delivery that has moved back to its group as undeliverable, since the client
// may hold its packet identifier.
func (s *session) releaseReturned(seq uint64) {
	s.mu.Lock()
	defer s.unlock()
	if !s.ended && s.resumeRelease(seq) {
		s.server.stats.restored.Add(1)
		s.server.spawn(s.sendWaiting)
	}
}

// DeadLetter implements dispatch.Queue. It passes the message to storeDeadLetters.
func (q *groupQueue) DeadLetter(m *dispatch.Message, why deadLetterCause) {
	q.publishFailing()
	q.mu.Lock()
	defer q.mu.Unlock()
	q.deadLetters = append(q.deadLetters, dispatch.Result{Message: m, Outcome: dispatch.DeadLettered, Cause: why})
	wakeup.Signal(q.wakeDeadLetters)
}

const (
	deadLetterBatch = 100
	deadLetterPause = time.Second
)

// storeDeadLetters calls ConsumerGroupOptions.DeadLetter until ctx ends. A message leaves the queue only afterward, so a
// crash can duplicate a dead letter, but cannot lose it.
func (q *groupQueue) storeDeadLetters(ctx context.Context) {
	for size := deadLetterBatch; ctx.Err() == nil; {
		q.mu.Lock()
		batch := slices.Clone(q.deadLetters[:min(size, len(q.deadLetters))])
		q.mu.Unlock()
		if len(batch) == 0 {
			select {
			case <-q.wakeDeadLetters:
			case <-ctx.Done():
			}
			continue
		}
		err := q.storeBatch(ctx, batch)
		q.mu.Lock()
		isNews := err != nil && q.failure == nil
		if q.failure = err; err == nil {
			q.deadLetters = slices.Delete(q.deadLetters, 0, len(batch))
			q.results = append(q.results, batch...)
		}
		q.mu.Unlock()
		if err == nil {
			size = min(2*size, deadLetterBatch)
			q.resume()
			continue
		}
		if isNews && ctx.Err() == nil && !errors.Is(err, errGroupRemoved) {
			q.server.log.Warn("cannot store the dead letters of a consumer group; they stay in its queue", "client_id", q.session.clientID, "err", err)
		}
		size = 1 // there may be room for some
		clock.Sleep(ctx.Done(), deadLetterPause)
	}
}

var errGroupRemoved = errors.New("the consumer group has been removed")

// storeBatch stores dead letters.
func (q *groupQueue) storeBatch(ctx context.Context, batch []dispatch.Result) (err error) {
	ended, g, now := q.session.hasEnded(), q.group.Load(), q.server.clock.Now()
	letters := make([]DeadLetter, len(batch))
	for i, r := range batch {
		m := heldOf(r.Message)
		d := delivery{msg: m.msg, qos: m.msg.QoS, retain: m.msg.Retain}
		letters[i] = DeadLetter{Packet: d.packet(now), ClientID: m.msg.Origin, At: q.server.clock.Wall(now).Add(-q.ageOf(&m.delivery, now)).Truncate(time.Second)} //arch:ok a timestamp for the dead letter; no timer depends on it
		letters[i].Reason = describeDeadLetter(m, r.Cause)
		letters[i].Unmatched = r.Cause == dispatch.CauseFilterChanged
	}
	switch store := q.options.Load().DeadLetter; {
	case ended || store == nil:
	case g == nil:
		return errGroupRemoved
	case !q.server.guard(func() { err = store(ctx, letters) }):
		return errHookPanic
	case err == nil:
		g.deadLettered.Add(int64(len(batch)))
	}
	return err
}

// ErrConsumerGroupFull is returned by Requeue if the group's queue has no room.
var ErrConsumerGroupFull = errors.New("the consumer group's queue is full; resend the remaining messages after its workers have caught up")

// Requeue adds a dead letter to the end of the group's queue, and to no other. It does not wait for the store: the message
// is on disk once a later write is, such as that of a Notebook. The topic must match the group's filter.
func (g *ConsumerGroup) Requeue(letter DeadLetter) error {
	s, q, pk := g.server, g.queue.Load(), letter.Packet
	if q == nil || q.group.Load() != g {
		return fmt.Errorf("consumer group %q: %w", g.name, ErrNoSession)
	}
	if filter := q.share.Load().filter; topics.ValidName(pk.Topic) != nil || pk.QoS > 2 || !topics.Match(filter, pk.Topic) {
		return fmt.Errorf("consumer group %q: the topic %.200q does not match its filter %q", g.name, pk.Topic, filter)
	}
	p := s.newPublisher(s.inline)
	defer p.finish()
	properties, err := appendForwarded(nil, pk.Properties)
	pub := publication{
		router: &p.router, topic: pk.Topic, payload: pk.Payload, properties: properties, qos: pk.QoS, retain: pk.Retain, originID: letter.ClientID,
	}
	if seconds := pk.Properties.MessageExpiryInterval; seconds > 0 {
		pub.expires = s.clock.After(time.Duration(seconds) * time.Second)
	}
	if err := errors.Join(err, q.session.openQueue()); err != nil {
		return fmt.Errorf("consumer group %q: %w", g.name, err)
	}
	if q.session.full(pub.size(), false) {
		return ErrConsumerGroupFull
	}
	if pub.moveToGroup(q, &delivery{msg: pub.asMessage()}, notDead, "") {
		p.traffic.matched++
		g.received.Add(1)
	}
	return nil
}
