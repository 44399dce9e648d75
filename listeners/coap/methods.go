package coap

import (
	"context"
	"errors"
	"time"

	"github.com/plgd-dev/go-coap/v3/message"
	"github.com/plgd-dev/go-coap/v3/message/codes"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// execute returns the response to a request, without its type, Message ID and token.
func (d *device) execute(ctx context.Context, m *message.Message) *message.Message {
	answer, err := d.dispatch(ctx, m)
	if err != nil {
		d.socket.Log().Debug("request refused", "remote", d.link.path.String(), "err", err)
		return errorResponse(err)
	}
	return answer
}

func (d *device) dispatch(ctx context.Context, m *message.Message) (*message.Message, error) {
	r, err := parse(m)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	s, err := d.logIn(ctx, r.login)
	if err != nil {
		return nil, err
	}
	ctx, done := s.withTimeout(ctx)
	defer done()
	switch {
	case r.Code != codes.GET:
		return d.publish(ctx, s, r)
	case r.block2.offset() > 0:
		return d.nextBlock(ctx, s, r)
	case r.observes:
		return d.observe(ctx, s, r)
	case r.cancels:
		return d.deregister(ctx, s, r)
	}
	return d.get(ctx, s, r)
}

// deregister ends an observation, and otherwise is an ordinary GET (RFC 7641, 3.6). As when the
// observation began, the answer is empty if nothing is retained.
func (d *device) deregister(ctx context.Context, s *session, r *request) (*message.Message, error) {
	s.cancel(s.withToken(r.Token))
	if topics.ValidName(r.topic) == nil {
		if m, err := d.get(ctx, s, r); !errors.Is(err, errNotRetained) {
			return m, err
		}
	}
	return &message.Message{Code: codes.Content}, nil
}

// publish publishes a request's payload when all of it has come.
func (d *device) publish(ctx context.Context, s *session, r *request) (*message.Message, error) {
	answer := &message.Message{Code: codes.Changed}
	pk := &packets.Publish{Topic: r.topic, Payload: r.Payload, QoS: r.qos, Retain: r.retain}
	pk.Properties.ContentType = r.contentType()
	if r.inBlocks {
		u, err := d.uploads.collect(s, r)
		if err != nil {
			return nil, err
		}
		answer.Options = answer.Options.Add(number(message.Block1, uint32(r.block1)))
		if r.block1.more() {
			answer.Code = codes.Continue
			return answer, nil
		}
		pk.Payload, pk.Properties.ContentType = u.payload, u.contentType
	}
	if err := s.checkSize(r, pk.Properties.ContentType, len(pk.Payload)); err != nil {
		return nil, err
	}
	if r.expiry != nil {
		pk.Properties.MessageExpiryInterval = *r.expiry
		pk.Properties.Set(packets.PropMessageExpiryInterval)
	}
	if server := &s.client.Connack().Properties; server.Has(packets.PropMaximumQoS) {
		pk.QoS = min(pk.QoS, server.MaximumQoS)
	}
	return answer, s.client.Publish(ctx, pk)
}

// checkSize rejects a payload that is too large for this package or for the server.
func (s *session) checkSize(r *request, contentType string, payload int) error {
	framing := 16 // maximum overhead of a PUBLISH with a Content Type
	if r.expiry != nil {
		framing += 5
	}
	if limit := s.device.payloadLimit(len(r.topic) + len(contentType) + framing); payload > limit {
		return &tooLarge{limit: limit}
	}
	return nil
}

var errNotRetained = &refusal{codes.NotFound, "no retained message"}

// get answers with the retained message of a topic.
func (d *device) get(ctx context.Context, s *session, r *request) (*message.Message, error) {
	pk, err := s.retained(ctx, r.topic)
	if err != nil {
		return nil, err
	}
	if pk == nil {
		return nil, errNotRetained
	}
	if err := r.accept.check(pk); err != nil {
		return nil, err
	}
	return newDownload(s, r.topic, pk).answer(r.block2, &d.read)
}

// retainedRead is a request that is waiting for a retained message.
type retainedRead struct {
	subscription
	found chan *packets.Publish // capacity 1
}

// retainedTimeout limits the wait for a retained message that is known to exist. The message never arrives if
// the client may subscribe to the topic but not receive from it.
const retainedTimeout = 5 * time.Second

// retained returns the retained message of a topic, nil if there is none. It subscribes for it, so
// that access rules apply.
func (s *session) retained(ctx context.Context, topic string) (*packets.Publish, error) {
	if isShared(topic) {
		return nil, nil // joining would take messages from the group
	}
	r := &retainedRead{subscription: s.subscriptionTo(topic), found: make(chan *packets.Publish, 1)}
	s.setReading(r)
	defer s.setReading(nil)
	if err := s.subscribe(ctx, r.subscription, withRetained); err != nil {
		return nil, err
	}
	if m, has := s.device.server.RetainedMessage(s.namespace.Load().FullTopic(topic)); has && len(m.Payload) <= maxPayload {
		select { // MQTT does not signal the end of retained messages
		case pk := <-r.found:
			return pk, s.release(ctx, topic)
		case <-time.After(retainedTimeout):
		case <-s.client.Done():
		}
	}
	err := s.release(ctx, topic)
	select {
	case pk := <-r.found: // a hook may have rewritten the topic
		return pk, err
	default:
		return nil, err
	}
}

func (s *session) setReading(r *retainedRead) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reading = r
}

// blockTimeout is how long the next notification waits for the device to request a block of the previous one.
const blockTimeout = 30 * time.Second

// download is a message that a device fetches block by block.
type download struct {
	session *session
	filter  string
	message *packets.Publish
	etag    message.Option
	until   time.Time
}

func newDownload(s *session, filter string, pk *packets.Publish) *download {
	return &download{session: s, filter: filter, message: pk, etag: etag(pk.Payload)}
}

// answer returns a block, and stores the download in *slot while more blocks remain.
func (dl *download) answer(b block, slot **download) (*message.Message, error) {
	if b.offset() > 0 && b.offset() >= len(dl.message.Payload) {
		return nil, &refusal{codes.BadOption, "no such block"}
	}
	m, more := content(dl.message, b)
	if more || b.offset() > 0 {
		m.Options = m.Options.Add(dl.etag).Add(number(message.Size2, uint32(len(dl.message.Payload))))
	}
	if *slot = nil; more {
		*slot, dl.until = dl, time.Now().Add(blockTimeout)
	}
	return m, nil
}

// nextBlock answers with a block other than the first.
func (d *device) nextBlock(ctx context.Context, s *session, r *request) (*message.Message, error) {
	for _, slot := range []**download{&d.notified, &d.read} {
		if dl := *slot; dl != nil && dl.session == s && dl.filter == r.topic {
			return dl.answer(r.block2, slot)
		}
	}
	if topics.ValidName(r.topic) != nil {
		return nil, &refusal{codes.NotFound, "the notification is no longer available"}
	}
	return d.get(ctx, s, r)
}
