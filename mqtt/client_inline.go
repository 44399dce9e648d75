package mqtt

import (
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// InlineHandler gets the messages of a subscription made from Go. It runs on the
// publisher's goroutine, so it must not block, and it may be called concurrently. The
// packet is its own copy, which it may keep and change.
//
// Retained messages come on the goroutine that calls Subscribe, and may come after newer
// ones. A call may still be under way when Unsubscribe returns. A handler that publishes
// must ignore the messages that come back through its own filter, or it recurses
// forever.
type InlineHandler func(c *Client, sub packets.Subscription, pk *packets.Publish)

// ErrInlineSubscriptionHandlerInvalid is returned by SubscribeFunc and Subscribe for a nil handler.
var ErrInlineSubscriptionHandlerInvalid = errors.New("mqtt: subscribe: the handler is nil")

// inlineSubscription is a subscription of a Go function.
type inlineSubscription struct {
	server  *Server
	key     uint64
	sub     packets.Subscription
	handler InlineHandler
}

type inlineKey struct {
	filter string
	id     int    // given to Subscribe
	serial uint64 // drawn by SubscribeFunc
}

func (i *inlineSubscription) deliver(pub *publication) {
	out := pub.outgoing(nil, false, i.server.clock)
	out.qos = pub.qos
	i.handler(i.server.inline, i.sub, out.packet().Clone())
}

// Publish publishes a message from the embedding program. Receivers get it with at
// most the given QoS. Access rules do not apply; hooks do. It may be called before
// Serve: the server reads its Store then, and durable sessions get the message.
func (s *Server) Publish(topic string, payload []byte, retain bool, qos byte) error {
	return s.PublishPacket(&packets.Publish{Topic: topic, Payload: payload, Retain: retain, QoS: qos})
}

// PublishPacket is Publish with MQTT 5.0 properties. The packet's slices may
// be reused after the call.
func (s *Server) PublishPacket(pk *packets.Publish) error {
	return s.InjectPacket(s.inline, pk)
}

// PublishFrom is PublishPacket for a hook that publishes in OnPublish or OnPublished: that hook is
// not notified of its own message, so it does not recurse forever. Other hooks are; two that would
// answer each other must ignore the messages of [Client.Inline] clients.
//
// hook must be the value that was added, and must be comparable, such as a pointer.
// Otherwise nothing is published, and the error matches ErrNoSuchHook.
func (s *Server) PublishFrom(hook any, pk *packets.Publish) error {
	if err := s.checkInjected(pk); err != nil {
		return err
	}
	set, err := s.hooksWithout(hook)
	if err != nil {
		return fmt.Errorf("publish to %q: %w", pk.Topic, err)
	}
	return s.injectPublish(s.inline, set, pk)
}

// PublishExternal is PublishPacket for a message from outside the program, such as one
// received by an HTTP API. It refuses what no client may send: topics that belong to
// the server, such as those below $SYS, packets larger than
// Capabilities.MaximumPacketSize, for which outbound buffers have no room, and payloads
// larger than Capabilities.MaximumPayloadSize. The errors carry the Reason Codes
// ErrNotAuthorized and ErrPacketTooLarge.
func (s *Server) PublishExternal(pk *packets.Publish) error {
	if err := s.validateExternal(pk); err != nil {
		return err
	}
	return s.PublishPacket(pk)
}

// validateExternal returns an error for a message that no client may send.
func (s *Server) validateExternal(pk *packets.Publish) error {
	topic := s.Prefixes().ParseName(pk.Topic).Topic
	if isSystemTopic(topic) {
		return fmt.Errorf("publish to %q: %w", pk.Topic, errSystemTopic(topic))
	}
	if err := s.refuseReserved(topic); err != nil {
		return fmt.Errorf("publish to %q: %w", pk.Topic, err)
	}
	sent := *pk
	if sent.QoS > 0 && sent.PacketID == 0 {
		sent.PacketID = 1 // as a client's packet has one
	}
	b, err := sent.Append(nil, packets.V5)
	if err != nil {
		return fmt.Errorf("publish to %q: %w", pk.Topic, err)
	}
	if limit := s.options.Capabilities.MaximumPacketSize; len(b) > int(limit) {
		return fmt.Errorf("publish to %q: %w", pk.Topic, errPacketSize(len(b), int(limit)))
	}
	if err := s.options.Capabilities.checkPayloadSize(pk.Payload); err != nil {
		return fmt.Errorf("publish to %q: %w", pk.Topic, err)
	}
	return nil
}

// PublishTo sends a message to the session of one client, which needs no
// subscription for it, and to nobody else. An offline client gets it when it
// returns. It is never retained, and only delivery hooks see it.
func (s *Server) PublishTo(clientID string, pk *packets.Publish) error {
	if err := s.prepare(); err != nil {
		return err
	}
	if err := topics.ValidName(pk.Topic); err != nil {
		return fmt.Errorf("publish to %q: %w", pk.Topic, err)
	}
	if pk.QoS > 2 {
		return fmt.Errorf("publish to %q: QoS %d, want 0, 1 or 2", pk.Topic, pk.QoS)
	}
	sess := s.registry.find(clientID)
	if sess == nil || sess.collector != nil || sess.peer != nil {
		return fmt.Errorf("publish to client %q: %w", clientID, ErrNoSession)
	}
	wait, err := s.publishToSession(sess, pk)
	if err == nil && wait != nil {
		err = wait()
	}
	if err != nil {
		return fmt.Errorf("publish to client %q: %w", clientID, err)
	}
	return nil
}

// publishToSession is publishFor with a route of one receiver.
func (s *Server) publishToSession(sess *session, pk *packets.Publish) (wait func() error, err error) {
	in := &inbound{router: router{server: s, now: s.clock.now()}, client: s.inline}
	defer in.flush()
	defer in.commitRemaining()
	pub := publication{router: &in.router, from: s.inline, sentQoS: pk.QoS, qos: pk.QoS, topic: strings.Clone(pk.Topic), payload: pk.Payload}
	if err := in.applyProperties(&pub, pk, nil); err != nil {
		return nil, err
	}
	to := &route{topic: pub.topic, receivers: []receiver{{session: sess, qos: 2}}}
	if err := in.admit(to, &pub); err != nil {
		return nil, err
	}
	pub.route(to)
	return in.commitPublished(&pub), nil
}

// SubscribeFunc calls f for every message that matches filter, beginning with the retained
// ones, until stop is called. Each call makes a subscription of its own.
//
// f runs on the publisher's goroutine, so it must not block, and it may be called concurrently. The
// packet is a copy, which it may keep and change. Retained messages come before SubscribeFunc
// returns, and may come after newer ones. A call may still be under way when stop returns. If f
// publishes, it must ignore the messages that come back through its own filter, or it recurses
// forever.
func (s *Server) SubscribeFunc(filter string, f func(pk *packets.Publish)) (stop func(), err error) {
	if f == nil {
		return nil, ErrInlineSubscriptionHandlerInvalid
	}
	key := inlineKey{filter: filter, serial: s.nextKey()}
	if err := s.subscribeInline(key, func(_ *Client, _ packets.Subscription, pk *packets.Publish) { f(pk) }); err != nil {
		return nil, err
	}
	return func() { s.unsubscribeInline(key) }, nil
}

// Subscribe is superseded by [Server.SubscribeFunc], which needs no id. It calls handler for
// every message that matches filter, beginning with the retained ones. The id is not a QoS: it
// distinguishes subscriptions to the same filter, and subscribing again with the same filter and
// id replaces the handler.
func (s *Server) Subscribe(filter string, id int, handler InlineHandler) error {
	return s.subscribeInline(inlineKey{filter: filter, id: id}, handler)
}

func (s *Server) subscribeInline(key inlineKey, handler InlineHandler) error {
	filter := key.filter
	if handler == nil {
		return ErrInlineSubscriptionHandlerInvalid
	}
	if err := topics.ValidFilter(filter); err != nil {
		return fmt.Errorf("subscribe %q: %w", filter, err)
	}
	if _, _, shared := topics.SplitShare(filter); shared {
		return fmt.Errorf("subscribe %q: a Go handler cannot join a shared subscription", filter)
	}
	if err := s.prepare(); err != nil {
		return fmt.Errorf("subscribe %q: %w", filter, err)
	}
	i := &inlineSubscription{server: s, sub: packets.Subscription{Filter: filter, QoS: 2}, handler: handler}
	s.inlineMu.Lock()
	if old := s.inlineSubs[key]; old != nil {
		i.key = old.key
	} else {
		i.key = s.nextKey()
		s.members.countFilter(filter, 1, 0)
		s.stats.subscriptions.Add(1)
	}
	s.inlineSubs[key] = i
	sub := &subscription{inline: i, filter: filter, qos: 2}
	cur := s.retained.cursor(sub, filter, func() { s.index.Put(filter, i.key, sub) })
	s.inlineMu.Unlock()
	s.retained.each(cur, func(m *Message) bool {
		d := delivery{msg: m, qos: m.QoS, retain: true}
		s.stats.shards[0].matched.Add(1)
		s.stats.shards[0].completed.Add(1)
		handler(s.inline, i.sub, d.packet(s.clock.now()).Clone())
		return true
	})
	s.members.awaitAdvertised(nil)
	return nil
}

// Unsubscribe is superseded by the function that [Server.SubscribeFunc] returns. It ends a
// subscription made by Subscribe. Ending one that does not exist is not an error.
func (s *Server) Unsubscribe(filter string, id int) error {
	s.unsubscribeInline(inlineKey{filter: filter, id: id})
	return nil
}

func (s *Server) unsubscribeInline(key inlineKey) {
	s.inlineMu.Lock()
	defer s.inlineMu.Unlock()
	if old := s.inlineSubs[key]; old != nil {
		delete(s.inlineSubs, key)
		s.index.Delete(key.filter, old.key)
		s.stats.subscriptions.Add(-1)
		s.members.countFilter(key.filter, -1, 0)
	}
}

// NewClient makes a client of this process, to inject packets with; conn must
// be nil. An inline client is not subject to access rules and may publish to
// $SYS topics. It has no session.
func (s *Server) NewClient(conn net.Conn, listener, id string, inline bool) *Client {
	c := s.newClient(conn, listener)
	c.clientID, c.inline, c.version = id, inline, packets.V5
	c.out.closed = conn == nil
	return c
}

// InjectPacket handles a packet as if client cl had sent it: an inline one, or
// one that is connected. PUBLISH, SUBSCRIBE and UNSUBSCRIBE are carried out
// without an answer to the client, DISCONNECT ends its connection, and
// acknowledgements advance its flows. The packet must be well-formed.
func (s *Server) InjectPacket(c *Client, pk packets.Packet) error {
	if err := s.checkInjected(pk); err != nil {
		return err
	}
	in := &inbound{router: router{server: s, self: c.session.Load()}, client: c}
	defer c.flush()
	defer in.flush()
	defer in.queueAcks()
	if c.session.Load() == nil {
		switch pk.(type) {
		case *packets.Publish, *packets.Pingreq:
		default:
			return fmt.Errorf("inject %s: client %q has no session", pk.Type(), c.clientID)
		}
	}
	switch pk := pk.(type) {
	case *packets.Publish:
		return s.injectPublish(c, c.hooks(), pk)
	case *packets.Subscribe:
		_, err := in.applySubscribe(pk)
		c.resume()
		in.requestSharedIfJoined()
		return err
	case *packets.Unsubscribe:
		_, err := in.applyUnsubscribe(pk)
		return err
	case *packets.Pingreq:
		return nil
	case *packets.Disconnect, *packets.Puback, *packets.Pubrec, *packets.Pubcomp, *packets.Pubrel:
		return in.dispatch(pk)
	}
	return fmt.Errorf("inject %s: servers do not receive it from a connected client", pk.Type())
}

// checkInjected fails if the server does not accept injected packets, or does not
// accept this one.
func (s *Server) checkInjected(pk packets.Packet) error {
	if err := s.prepare(); err != nil {
		return err
	}
	if _, err := pk.Append(nil, packets.V5); err != nil && !lacksPacketID(pk) {
		return fmt.Errorf("inject %s: %w", pk.Type(), err)
	}
	return nil
}

// lacksPacketID exempts QoS 1 and 2 messages published from Go from needing a packet
// identifier.
func lacksPacketID(pk packets.Packet) bool {
	p, ok := pk.(*packets.Publish)
	return ok && p.QoS > 0 && p.PacketID == 0
}

func (s *Server) injectPublish(c *Client, set *hookSet, pk *packets.Publish) error {
	if err := topics.ValidName(pk.Topic); err != nil {
		return fmt.Errorf("publish to %q: %w", pk.Topic, err)
	}
	if pk.QoS > 2 {
		return fmt.Errorf("publish to %q: QoS %d, want 0, 1 or 2", pk.Topic, pk.QoS)
	}
	copied := *pk
	wait, err := s.publishFor(c, set, &copied)
	if err == nil && wait != nil {
		err = wait()
	}
	if err != nil && !errors.Is(err, ErrIgnorePacket) {
		return fmt.Errorf("publish to %q: %w", pk.Topic, err)
	}
	return nil
}
