package broker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/packets"
)

// conn is a connection that the remote broker has accepted.
type conn struct {
	net.Conn
	watched        *client.WatchedConn // a layer of Conn
	reader         *packets.Reader
	version        packets.Version
	addrIndex      int // index into Target.servers
	since          time.Time
	onlineSince    time.Time // earlier than since if it replaces a connection that a reload closed
	keepAlive      time.Duration
	sessionPresent bool // the remote broker had a session
	retain         bool // it accepts retained messages
	identifiers    bool // it supports Subscription Identifiers
	asBridge       bool // it has accepted the bridge flag of MQTT 3
	qos            byte // its maximum QoS
	maxPacketSize  int  // maximum packet size in bytes; 0: unlimited
	window         int  // the maximum number of unacknowledged messages

	cancel context.CancelCauseFunc
	wake   chan struct{} // signals data to write; capacity 1, since one signal covers everything
	busy   atomic.Bool   // the reader is blocked on storing a message locally

	gotPacket atomic.Bool  // a packet has arrived since the last checkProgress
	written   atomic.Int64 // the bytes written since the last ping

	// Owned by Target.keepAlive.
	pingedAt      time.Time // when it last sent a PINGREQ
	moved         bool      // bytes have moved since then
	bufferedBytes int64     // estimate of the bytes that are written but may not have reached the remote broker

	// Guarded by Target.mu.
	session      *session
	aliases      aliasTable
	bytes        *byteWindow // nil unless a topic has high priority
	out          []byte      // to be written
	qos0Ends     []qos0End   // the QoS 0 messages in out
	unacked      int         // unacknowledged QoS 1 and 2 messages
	acked        bool        // at least one message was acknowledged
	progressed   bool        // a message was acknowledged, or a QoS 0 message was written
	isolating    bool        // a message may have caused the disconnect; the next connection will show
	unackedQoS2  int         // unacknowledged QoS 2 messages
	full         bool        // the remote broker temporarily accepts no messages
	fullReported bool        // that condition has been reported to the bridge

	accepting   bool        // a message was acknowledged since the last pause for that condition
	unconfirmed []*outbound // see confirm.go
	sincePing   int         // how many of those follow the last PINGREQ
	published   bool        // a message was sent
	qos0Ping    int         // the number of the PINGREQ that follows the first QoS 0 message, or 0

	pingreqs, pingresps    int       // how many were sent and received
	oldest                 *outbound // the oldest unacknowledged message at the last PINGRESP
	oldestSince, checkedAt time.Time

	subscribing     []subscription // those that have no answer yet
	awaitedCodes    int            // how many of them are in the SUBSCRIBE that awaits its SUBACK
	subscribePings  int            // pingreqs when it was sent
	subscribedAt    time.Time
	refused         []subscription // those to subscribe to again
	refusedWith     packets.Code
	readRefused     bool       // a subscription of readBack was refused
	inherited       bool       // the session may have subscriptions of an earlier configuration
	redundant       []string   // filters that it may still be subscribed to
	unsubscribing   [][]string // the filters of each UNSUBSCRIBE; the first has been sent
	incomplete      bool       // subscriptions that the session lacks are waiting for the barrier
	subscribedEarly bool       // they have stopped waiting
	announced       bool       // the connection has been reported as up

	sync *syncRun // nil if Target.queue is
}

// qos0End records where a QoS 0 message ends in the write buffer.
type qos0End struct {
	f   *outbound
	end int
}

func (t *Target) newConn(stream net.Conn, watched *client.WatchedConn, reader *packets.Reader, ack *packets.Connack, g connectParams) *conn {
	p := &ack.Properties
	c := &conn{
		Conn: stream, watched: watched, reader: reader, version: g.version, since: time.Now(), keepAlive: t.o.KeepAlive, sessionPresent: ack.SessionPresent,
		retain: !t.o.NoRetain, qos: 2, maxPacketSize: int(t.o.MaximumPacketSize), window: t.o.Inflight, wake: make(chan struct{}, 1),
		onlineSince: time.Now(), asBridge: g.bridge,
		identifiers: g.version == packets.V5 && (!p.Has(packets.PropSubscriptionIDAvailable) || p.SubscriptionIDAvailable != 0),
	}
	c.aliases = newAliasTable(p.TopicAliasMaximum)
	if len(t.PriorityFilters()) > 0 {
		c.bytes = &byteWindow{size: minByteWindow}
	}
	if p.ServerKeepAlive > 0 { // with 0 pings are optional, but they detect missing acknowledgments
		c.keepAlive = time.Duration(p.ServerKeepAlive) * time.Second // [MQTT-3.2.2-21]
	}
	if p.Has(packets.PropMaximumQoS) {
		c.qos = p.MaximumQoS // [MQTT-3.2.2-11]
	}
	if p.Has(packets.PropRetainAvailable) && p.RetainAvailable == 0 {
		c.retain = false // [MQTT-3.2.2-14]
	}
	if p.ReceiveMaximum > 0 {
		c.window = min(c.window, int(p.ReceiveMaximum)) // [MQTT-3.3.4-7]
	}
	if limit := int(p.MaximumPacketSize); limit > 0 && (c.maxPacketSize == 0 || limit < c.maxPacketSize) {
		c.maxPacketSize = limit // [MQTT-3.2.2-15]
	}
	return c
}

// wakeUp makes the writer check for work.
func (c *conn) wakeUp() { wakeup.Signal(c.wake) }

// append queues a packet, which must be valid, for writing. The caller holds Target.mu.
func (c *conn) append(pk packets.Packet) {
	if b, err := pk.Append(c.out, c.version); err == nil {
		c.out = b
		c.wakeUp()
	}
}

// acknowledge queues an acknowledgment. The caller holds Target.mu.
func (c *conn) acknowledge(by packets.Type, id uint16, code packets.Code) {
	c.out = packets.AppendAck(c.out, by, c.version, id, code)
	c.wakeUp()
}

// serve runs a connection until it closes, and returns the reason. If better is not nil, it is a connection
// to the first address, which replaces c.
func (t *Target) serve(ctx context.Context, c *conn) (better *conn, err error) {
	alive, end := context.WithCancelCause(ctx)
	defer end(nil)
	c.cancel = end
	defer context.AfterFunc(alive, func() { // the writer may be blocked on the remote broker
		time.AfterFunc(2*disconnectTimeout, func() { _ = c.Close() })
	})()
	t.setConnected(true)
	defer t.setConnected(false)
	if since := t.outageEnd(); since.Before(c.onlineSince) {
		c.onlineSince = since
	}
	if t.queue != nil {
		t.prepareSync(alive, c)
		t.detectReplacement(c)
	}
	if t.begin(c) {
		t.up()
	}
	var work sync.WaitGroup
	work.Go(func() { end(t.read(alive, c)) })
	work.Go(func() { end(t.keepAlive(alive, c)) })
	if c.sync != nil {
		work.Go(func() { t.synchronize(alive, c) })
	}
	if c.addrIndex > 0 && !t.o.RoundRobin {
		work.Go(func() {
			if better = t.firstAddress(alive); better != nil {
				t.probeSeparate(alive, c)
				end(errFailback)
			}
		})
	}
	end(t.write(alive, c))
	err = context.Cause(alive)
	if ctx.Err() != nil || errors.Is(err, errFailback) || errors.Is(err, errIdle) || errors.Is(err, errLoop) {
		t.disconnect(c)
	}
	c.Close()
	work.Wait()
	if t.sendsState() && !c.acked && !t.served && hungUp(err) && time.Since(c.since) < t.o.Timeout {
		err = fmt.Errorf("%w: %s", err, stateTopicHint)
	}
	t.served = t.served || c.acked
	if ctx.Err() == nil {
		t.handleDisconnect(c, err)
		t.reportResults()
	}
	return better, err
}

// firstAddress retries the first address until it accepts a connection, and returns that connection.
func (t *Target) firstAddress(ctx context.Context) *conn {
	for retry.Wait(ctx.Done(), t.o.RestartCap) {
		if c, err := t.connectTo(ctx, 0); err == nil {
			return c
		}
	}
	return nil
}

// disconnectTimeout limits how long a clean disconnect may take.
const disconnectTimeout = time.Second

// disconnect closes the connection cleanly. That suppresses the Will, so it publishes the connection state
// itself. The writer must have returned.
func (t *Target) disconnect(c *conn) {
	t.mu.Lock()
	if t.sendsState() {
		state := t.state(false)
		state.Retain = c.retain
		c.append(state)
	}
	c.append(&packets.Disconnect{})
	t.conn = nil
	t.mu.Unlock()
	b, ends := t.takeBuffer(c, nil)
	_ = c.SetWriteDeadline(time.Now().Add(disconnectTimeout)) // fails only on a dead connection
	_ = t.writeOut(c, b, ends)                                // the connection is closed either way
}

// read handles incoming packets until the connection closes. It is started by serve.
func (t *Target) read(ctx context.Context, c *conn) error {
	for _, pk := range t.carriedOver {
		t.receive(ctx, c, pk)
	}
	t.carriedOver = nil
	for {
		pk, err := c.reader.ReadPacket()
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return errHungUp
		}
		if err != nil {
			return fmt.Errorf("receive: %w", err)
		}
		c.gotPacket.Store(true)
		if err := t.handle(ctx, c, pk); err != nil {
			return err
		}
	}
}

func (t *Target) handle(ctx context.Context, c *conn, pk packets.Packet) error {
	switch pk := pk.(type) {
	case *packets.Publish:
		t.receive(ctx, c, pk)
	case *packets.Pubrel:
		t.release(c, pk)
	case *packets.Puback:
		t.handleAck(c, packets.TypePuback, pk.PacketID, pk.Code, pk.Properties.ReasonString)
	case *packets.Pubrec:
		t.handleAck(c, packets.TypePubrec, pk.PacketID, pk.Code, pk.Properties.ReasonString)
	case *packets.Pubcomp:
		t.handleAck(c, packets.TypePubcomp, pk.PacketID, packets.CodeSuccess, "") // any reason code completes the flow [MQTT-4.3.3-7]
	case *packets.Suback:
		t.handleSuback(c, pk)
	case *packets.Disconnect:
		return &client.DisconnectedError{Code: pk.Code, Reason: pk.Properties.ReasonString}
	case *packets.Pingresp:
		return t.handlePingresp(c)
	case *packets.Unsuback:
		t.locked(func() { c.handleUnsuback(pk) })
	default:
		return fmt.Errorf("unexpected %s from the remote broker", pk.Type())
	}
	return nil
}

// write writes queued data. It has no timeout, since keepAlive closes a dead connection.
func (t *Target) write(ctx context.Context, c *conn) error {
	idle, stop := ticks(t.o.Idle)
	defer stop()
	pauses, subscribePauses := t.pauses(), t.pauses()
	pauses.First, pauses.Longest = min(pauses.First, time.Second), min(pauses.Longest, 30*time.Second) // quotas are usually per second
	var again, subscribeAgain <-chan time.Time
	var sent uint64
	var spare []byte
	for {
		t.reportResults()
		if b, ends := t.takeBuffer(c, spare); len(b) > 0 {
			if err := t.writeOut(c, b, ends); err != nil {
				return err
			}
			if spare = b; cap(spare) > 4*maxUnwrittenBytes {
				spare = nil
			}
			c.wakeUp() // there may be more, but the timers must run under load too
		}
		if subscribeAgain == nil && t.hasRefused(c) {
			subscribeAgain = time.After(subscribePauses.Next())
		}
		if again == nil && t.isFull(c) {
			again = time.After(pauses.Next())
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-c.wake:
		case <-again:
			again = nil
			if progressed := t.resumeSending(c); progressed {
				pauses.Reset()
			}
		case <-subscribeAgain:
			subscribeAgain = nil
			t.locked(func() { c.subscribe(c.refused) })
		case <-idle:
			if t.quiet(&sent) {
				return errIdle
			}
		}
	}
}

// ticks returns a channel that ticks at the given interval, or never if it is 0.
func ticks(every time.Duration) (ticks <-chan time.Time, stop func()) {
	if every <= 0 {
		return nil, func() {}
	}
	ticker := time.NewTicker(every)
	return ticker.C, ticker.Stop
}

// quiet reports whether the Target has been idle since the message count was *sent, and updates *sent.
func (t *Target) quiet(sent *uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	before := *sent
	*sent = t.outbox.count
	return before == *sent && t.waiting == 0 && t.outbox.empty()
}

func (t *Target) isFull(c *conn) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return c.full
}
