package coap

import (
	"bytes"
	"context"
	"slices"

	"github.com/plgd-dev/go-coap/v3/message"
	"github.com/plgd-dev/go-coap/v3/message/codes"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// maxObservations bounds the observations of a session.
const maxObservations = 64

// observation is a device's request for the messages of a subscription.
type observation struct {
	subscription
	session  *session
	token    message.Token
	block    block // the first block, in the size that the device requested
	accept   accept
	sequence uint32
}

// numbered makes a response the next notification of the observation.
func (o *observation) numbered(m *message.Message) *message.Message {
	o.sequence = (o.sequence + 1) % (1 << 24)
	m.Token, m.Options = o.token, m.Options.Set(number(message.Observe, o.sequence))
	return m
}

// observe subscribes. The answer has the retained message of a topic; those of a filter with wildcards
// follow as notifications.
func (d *device) observe(ctx context.Context, s *session, r *request) (*message.Message, error) {
	o, isNew, err := s.register(ctx, r)
	if err != nil {
		return nil, err
	}
	m, err := d.firstAnswer(ctx, o, r, r.retainHandling == withRetained || r.retainHandling == 1 && isNew)
	if err != nil { // which ends the observation (RFC 7641, 4.1)
		s.cancel(o)
		return nil, err
	}
	m = o.numbered(m)
	if u := d.unacked; u != nil && u.of == o { // or the device would discard a retransmission as outdated (RFC 7641, 3.4)
		o.numbered(u.Message)
	}
	return m, nil
}

func (d *device) firstAnswer(ctx context.Context, o *observation, r *request, wantsRetained bool) (_ *message.Message, err error) {
	s := o.session
	var pk *packets.Publish
	switch {
	case !wantsRetained:
		err = s.subscribe(ctx, o.subscription, withoutRetained)
	case isShared(r.topic) || topics.ValidName(r.topic) != nil:
		err = s.subscribe(ctx, o.subscription, withRetained)
	default:
		pk, err = s.retained(ctx, r.topic)
	}
	if err != nil || pk == nil {
		return &message.Message{Code: codes.Content}, err
	}
	if err := r.accept.check(pk); err != nil {
		return nil, err
	}
	slot := &d.notified
	if d.notified != nil { // still in use by an earlier notification
		slot = &d.read
	}
	return newDownload(s, r.topic, pk).answer(r.block2, slot)
}

// register returns the observation that a request asks for. A device that registers again with its token
// keeps its observation, with the notifications that are queued. With another filter it replaces the
// observation, whose numbers continue (RFC 7641, 4.1).
func (s *session) register(ctx context.Context, r *request) (o *observation, isNew bool, err error) {
	old := s.withToken(r.Token)
	if old != nil && old.filter == r.topic {
		old.block, old.accept = r.block2, r.accept
		return old, false, nil
	}
	o = &observation{subscription: s.subscriptionTo(r.topic), session: s, token: bytes.Clone(r.Token), block: r.block2, accept: r.accept}
	if old != nil {
		o.sequence = old.sequence
		s.remove(old)
		if err := s.release(ctx, old.filter); err != nil {
			return nil, false, err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.observations) >= maxObservations {
		return nil, false, &refusal{codes.TooManyRequests, "too many observations"}
	}
	s.observations = append(s.observations, o)
	return o, true, nil
}

func (s *session) remove(o *observation) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.observations = slices.DeleteFunc(s.observations, func(other *observation) bool { return other == o })
	s.backlog.forget(o)
}

// cancel ends an observation, which may be nil.
func (s *session) cancel(o *observation) {
	if o == nil {
		return
	}
	s.remove(o)
	ctx, done := s.withTimeout(context.Background())
	defer done()
	_ = s.release(ctx, o.filter) // on error the session has ended, along with its subscriptions
}

func (s *session) withToken(token message.Token) *observation {
	return s.find(func(o *observation) bool { return bytes.Equal(o.token, token) })
}

func (s *session) withFilter(filter string) *observation {
	return s.find(func(o *observation) bool { return o.filter == filter })
}

func (s *session) find(is func(*observation) bool) *observation {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.IndexFunc(s.observations, is); i >= 0 {
		return s.observations[i]
	}
	return nil
}

func (d *device) observes() bool {
	for _, s := range d.sessions {
		if s.find(func(*observation) bool { return true }) != nil {
			return true
		}
	}
	return false
}

// receive handles a message from the server, on the MQTT client's goroutine. A retained message is the
// response to a SUBSCRIBE, so it goes only to the pending GET or to the newest matching observation.
func (s *session) receive(pk *packets.Publish) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.reading; pk.Retain && r != nil && r.matches(pk) {
		r.found <- pk
		s.reading = nil
		return
	}
	for _, o := range slices.Backward(s.observations) {
		if !o.matches(pk) {
			continue
		}
		if s.backlog.push(notification{o, pk}); pk.Retain {
			break
		}
	}
	s.device.wakeUp()
}

// notify sends the next notification once the device has acknowledged the previous one and fetched all of its
// blocks.
func (d *device) notify() {
	if d.unacked != nil || d.notified != nil || d.proof.deferred != nil {
		return
	}
	for _, s := range d.sessions { // in random order
		if !s.hasQueued() {
			continue
		}
		if !d.maySend(maxNotificationSize, 0) { // the address is validated, or its first response would still be deferred
			d.renewProof()
			return
		}
		n := s.next()
		if err := n.to.accept.check(n.message); err != nil { // RFC 7641, 4.2
			s.cancel(n.to)
			m := errorResponse(err)
			m.MessageID, m.Token = d.newID(), n.to.token
			d.confirm(m, nil)
			return
		}
		m, _ := newDownload(s, n.to.filter, n.message).answer(n.to.block, &d.notified) // there is a first block
		if n.to.filter != n.message.Topic {
			m.Options = withLocation(m.Options, n.message.Topic)
		}
		m.MessageID = d.newID()
		d.confirm(n.to.numbered(m), n.to)
		return
	}
}

func (s *session) hasQueued() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.backlog.queue) > 0
}

// next dequeues a notification, and logs how many were dropped before it.
func (s *session) next() notification {
	door := s.device.socket
	s.mu.Lock()
	defer s.mu.Unlock()
	if dropped := s.backlog.dropped; dropped > 0 && door.MayWarn() {
		door.Log().Warn("slow device; messages dropped", "remote", s.device.link.path.String(), "dropped", dropped)
		s.backlog.dropped = 0
	}
	return s.backlog.pop()
}

// withLocation adds the path of a topic, unless it would make a datagram too large.
func withLocation(options message.Options, topic string) message.Options {
	const longest = 200
	if len(topic) > longest {
		return options
	}
	options = options.Add(message.Option{ID: message.LocationPath, Value: []byte("ps")})
	for i := range topics.Levels(topic) {
		level, _ := topics.Level(topic, i)
		options = options.Add(message.Option{ID: message.LocationPath, Value: []byte(level)})
	}
	return options
}

// endObservations notifies a device that the server has ended a session, by sending an error for each
// observation (RFC 7641, 4.2).
func (d *device) endObservations(s *session, reason error) {
	if !d.proven() {
		return
	}
	for _, o := range s.observations { // the client's goroutine has ended
		m := errorResponse(reason)
		m.Type, m.MessageID, m.Token = message.NonConfirmable, d.newID(), o.token
		d.out(encode(m))
	}
}
