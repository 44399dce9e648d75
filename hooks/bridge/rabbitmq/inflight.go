package rabbitmq

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// maxInflight is how many messages may be published and not confirmed. RabbitMQ writes
// persistent ones to the disk every few hundred milliseconds (docs/confirms.md of
// rabbitmq-website, "Ack Latency for Persistent Messages").
const maxInflight = 8192

const initialWindow = 256

// RabbitMQ closes the channel for a message that it refuses, and all unconfirmed ones must be published again. To bound those
// repeats, the message is then published alone, as are later ones with its routing key or size, and the window stays at
// initialWindow for cautionTime.
const (
	cautionTime    = time.Minute
	maxRefusedKeys = 1024
)

// inflight holds the in-flight messages. Each stays until RabbitMQ has confirmed it, and is published again
// after a reconnect.
type inflight struct {
	sent     uint64
	queue    []*outbound // to be published before any new message
	pending  []*outbound // published; their confirmations arrive in this order
	nacked   []*outbound // nacked messages to publish again, and later messages from the same clients
	cause    error       // why the first of them was not accepted
	clients  map[string]struct{}
	returned map[string]string // by message ID: why it was unroutable

	// window is how many messages may be pending. It restarts at one after each failure, and quadruples with
	// each round that RabbitMQ accepts. This lets an alarm arrive before much is written.
	window        int
	cautiousUntil time.Time
	refusedKeys   map[string]struct{} // routing keys for which RabbitMQ has closed the channel
	refusedSize   int                 // the smallest such payload
	blocked       bool                // by a RabbitMQ resource alarm
	unverified    bool                // RabbitMQ has accepted no message since the last failure
}

// requeue queues all unconfirmed messages to be published again, in order.
func (f *inflight) requeue() {
	f.queue = append(append(f.nacked, f.pending...), f.queue...)
	f.pending, f.nacked, f.cause, f.clients, f.window = nil, nil, nil, map[string]struct{}{}, 1
}

func (f *inflight) idle() bool { return len(f.queue)+len(f.pending)+len(f.nacked) == 0 }

// serve publishes on a connection until it closes or RabbitMQ does not accept a message, and returns the reason. After Close it returns nil once
// nothing is in flight.
func (t *Target) serve(c *connection) error {
	t.requeue()
	t.returned, t.blocked = map[string]string{}, false
	if !t.unverified {
		t.window = initialWindow
		t.link.Up()
	}
	stopping, inbox := t.stopping, t.inbox
	for {
		t.publish(c)
		if t.idle() {
			if stopping == nil {
				return nil
			}
			if !t.blocked {
				t.link.Up()
			}
		}
		next := inbox
		if len(t.queue)+len(t.nacked) > 0 || len(t.pending) >= t.window || t.blocked {
			next = nil
		}
		select {
		case s := <-next:
			t.sent++
			s.number = t.sent
			s.publishing.MessageId = t.messageID(s)
			t.queue = append(t.queue, s)
		case r, ok := <-c.returns:
			if ok {
				t.returned[r.MessageId] = r.ReplyText
			} else {
				c.returns = nil
			}
		case _, ok := <-c.confirms:
			if !ok {
				return c.reason()
			}
			if t.handleConfirm(c); t.cause != nil && len(t.pending) == 0 {
				return t.cause
			}
		case alarm, ok := <-c.alarms:
			if ok {
				t.alarm(alarm)
			} else {
				c.alarms = nil
			}
		case <-stopping:
			stopping, inbox = nil, nil
		}
	}
}

// publish publishes queued messages as far as the window allows.
func (t *Target) publish(c *connection) {
	for len(t.queue) > 0 && len(t.nacked) == 0 && len(t.pending) < t.window && !t.blocked {
		s := t.queue[0]
		if _, refused := t.refusedKeys[s.key]; refused || len(s.publishing.Body) >= t.refusedSize {
			s.risky = true
		}
		if len(t.pending) > 0 && (s.risky || t.pending[0].risky) {
			return
		}
		t.queue[0] = nil
		t.queue = t.queue[1:]
		if s.message.Recalled() {
			s.done(bridge.ErrRecalled)
			continue
		}
		if s.expire() {
			s.done(bridge.ErrExpired)
			continue
		}
		if limit := c.amqp.Config.FrameSize - frameReserve; limit > 0 && s.headerSize > limit {
			s.done(fmt.Errorf("rabbitmq: the properties of %d bytes exceed the %d bytes that RabbitMQ's frame_max allows", s.headerSize, limit))
			continue
		}
		t.pending = append(t.pending, s)
		if c.publish(&t.options, s) != nil {
			t.window = 0 // c.confirms reports the end once it is drained
			_ = c.conn.Close()
		}
	}
}

// frameReserve is the space that a header frame needs besides the headers: at most three short strings, and
// some numbers.
const frameReserve = 1024

// handleConfirm finishes the first pending message, or keeps it to be published again.
func (t *Target) handleConfirm(c *connection) {
	s := t.pending[0]
	t.pending[0] = nil
	t.pending = t.pending[1:]
	// c.confirms has an ack for a nack that came early, if a multiple ack reaches past it
	// (confirms.Multiple of amqp091-go 1.17).
	ack := s.confirmation.Acked()
	_, behind := t.clients[s.client]
	why, unrouted := t.unrouted(c, s)
	switch {
	case unrouted:
		t.handleUnrouted(s, t.unroutable(s, why))
	case !ack:
		// RabbitMQ "was unable to process the messages and refuses responsibility for them", so they may be
		// published again (docs/confirms.md, "Negative Acknowledgments for Publishes"). The same happens when
		// a queue is full whose overflow is reject-publish (docs/maxlength.md).
		t.publishAgain(s, errNack)
	case behind:
		t.nacked = append(t.nacked, s)
	default:
		if s.risky {
			t.forgetRefusal(s)
		}
		s.done(nil)
		t.accepted()
	}
}

func (t *Target) handleUnrouted(s *outbound, err error) {
	if t.hasFixedKey() {
		t.publishAgain(s, err)
		return
	}
	s.done(bridge.Missing(t.explain(err)))
	t.accepted()
}

// hasFixedKey reports whether all messages have one routing key, whose refusal is then an outage.
func (t *Target) hasFixedKey() bool {
	_, isFixed := t.encoder.key.Constant()
	return isFixed
}

// publishAgain keeps a message that RabbitMQ cannot accept now, through no fault of the message.
func (t *Target) publishAgain(s *outbound, why error) {
	t.clients[s.client] = struct{}{}
	t.nacked = append(t.nacked, s)
	t.cause = cmp.Or(t.cause, why)
}

func (t *Target) unroutable(s *outbound, why string) error {
	return fmt.Errorf("the message is unroutable (%s); bind a queue to exchange %q with routing key %q, or start the queue's node", why, t.options.Exchange, s.key)
}

var errNack = errors.New("the server is rejecting messages (basic.nack): a queue with overflow set to reject-publish is full, or a queue " +
	"has failed; see rabbitmqctl list_queues and the RabbitMQ log")

// accepted records that RabbitMQ is accepting messages, and grows the window.
func (t *Target) accepted() {
	t.recovery.Succeeded()
	t.unverified = false
	if len(t.nacked) == 0 && !t.blocked {
		t.link.Up()
	}
	if t.window > 0 && t.window < maxInflight {
		if t.window = min(t.window+3, maxInflight); t.window > initialWindow && time.Now().Before(t.cautiousUntil) {
			t.window = initialWindow
		}
	}
}

// unrouted reports whether a message was returned as unroutable, which is known when it is confirmed: "the
// basic.return is sent to the client before basic.ack" (docs/confirms.md, "When Will Published Messages Be
// Confirmed by the Broker?").
func (t *Target) unrouted(c *connection, s *outbound) (string, bool) {
	for len(c.returns) > 0 {
		if r, ok := <-c.returns; ok {
			t.returned[r.MessageId] = r.ReplyText
		}
	}
	if len(t.returned) == 0 {
		return "", false
	}
	why, is := t.returned[s.publishing.MessageId]
	delete(t.returned, s.publishing.MessageId)
	return why, is
}

// messageID identifies a message, for consumers too: a duplicate after a lost connection has the same
// ID.
func (t *Target) messageID(s *outbound) string { return t.id + "-" + strconv.FormatUint(s.number, 36) }

// alarm records that RabbitMQ has stopped or resumed reading from this connection
// (docs/connection-blocked.md).
func (t *Target) alarm(a amqp.Blocking) {
	t.blocked = a.Active
	if a.Active {
		t.link.Down(fmt.Errorf("rabbitmq: the server is blocking publishers: %s; see the alarms in rabbitmq-diagnostics status", a.Reason))
	} else if !t.unverified {
		t.link.Up()
	}
}

// isolate handles a channel that RabbitMQ has closed because of a message. It reports false if there is another cause.
func (t *Target) isolate(err error) bool {
	refusal, ok := errors.AsType[*amqp.Error](err)
	if !ok || !refusal.Server || len(t.pending) == 0 || !isForbiddenKey(refusal) && !isBadMessage(refusal) {
		return false
	}
	t.cautiousUntil = time.Now().Add(cautionTime)
	if t.markRisky(refusal.Reason); len(t.pending) > 1 {
		return true
	}
	switch {
	case !isForbiddenKey(refusal):
		t.pending[0].done(bridge.Refuse(t.explain(err)))
	case t.hasFixedKey():
		return false
	default:
		t.pending[0].done(bridge.Missing(t.explain(err)))
	}
	t.pending = nil
	return true
}

// markRisky remembers the routing key or size that a reason names (check_topic_access in RabbitMQ's rabbit_access_control.erl,
// and check_msg_size in rabbit_channel.erl). If it names none, any pending message may be the cause.
func (t *Target) markRisky(reason string) {
	if len(t.refusedKeys) >= maxRefusedKeys {
		clear(t.refusedKeys)
	}
	for _, s := range t.pending {
		if strings.Contains(reason, "topic '"+s.key+"' in exchange") {
			t.refusedKeys[s.key] = struct{}{}
			return
		}
		if size := len(s.publishing.Body); strings.Contains(reason, "message size "+strconv.Itoa(size)+" ") {
			t.refusedSize = min(t.refusedSize, size)
			return
		}
	}
	for _, s := range t.pending {
		s.risky = true
	}
}

// forgetRefusal records that RabbitMQ accepts messages like s after all.
func (t *Target) forgetRefusal(s *outbound) {
	if delete(t.refusedKeys, s.key); len(s.publishing.Body) >= t.refusedSize {
		t.refusedSize = math.MaxInt
	}
}

// suspect handles the second connection in a row that closed for no known reason, with a single message
// pending. It returns that message and all later ones to the bridge. In any other case it reports false.
func (t *Target) suspect(err error) bool {
	if !t.unverified || t.blocked || len(t.pending) != 1 || len(t.nacked) > 0 || isServerError(err) {
		return false
	}
	t.handBack(t.pending[0], bridge.Suspect(t.explain(err)))
	return true
}

// handBack returns a suspect and all messages behind it to the bridge. Nothing else is pending.
func (t *Target) handBack(suspect *outbound, err error) {
	suspect.done(err)
	for _, s := range slices.Concat(t.nacked, t.queue) {
		s.done(bridge.ErrRecalled)
	}
	t.pending, t.nacked, t.queue = nil, nil, nil
}
