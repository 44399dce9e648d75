package loadgen

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// retryAfter is how long a device waits after an attempt that has failed.
const retryAfter = time.Second

// device is one client of a wave. It is served when it has its SUBACK, its queue and its retained
// message. Its fields belong to its goroutine.
type device struct {
	w      *wave
	number int
	tls    *tls.Config   // nil without TLS
	due    chan struct{} // closed when it must reconnect

	conn *conn
	acks []byte

	queued                                int64 // queued messages received so far
	resumed, subscribed, retained, served bool
	duplicates, disordered, corrupt       int64
}

func (d *device) queueTopic() string { return d.w.cfg.topic(d.number) + "/queue" }
func (d *device) stateTopic() string { return d.w.cfg.topic(d.number) + "/state" }

// payload returns the payload of the device's message n. The retained message is numbered after the queued
// ones.
func (d *device) payload(n int64) []byte {
	b := append(make([]byte, stampSize, d.w.cfg.Size), d.w.filler...)
	stamp{publisher: uint32(d.number), number: uint32(n)}.put(b, d.w.tag)
	return b
}

func (d *device) received() int64 {
	if d.retained {
		return d.queued + 1
	}
	return d.queued
}

// run reconnects when the device is due, retries until it is served, and stays connected until ctx is done.
// It calls ready when it has prepared everything that needs no broker.
func (d *device) run(ctx context.Context, ready func()) {
	defer ready()
	for {
		err := d.runConnection(ctx, func() {
			ready()
			select {
			case <-d.due:
			case <-ctx.Done():
			}
		})
		if ctx.Err() != nil {
			return
		}
		d.w.failures.Add(1)
		d.w.lastFailure.Store(&err)
		select {
		case <-time.After(retryAfter):
		case <-ctx.Done():
			return
		}
	}
}

// runConnection runs one connection until it closes.
func (d *device) runConnection(ctx context.Context, beforeDial func()) (err error) {
	if d.conn, err = d.connect(ctx, beforeDial); err != nil {
		return err
	}
	defer d.conn.close()
	d.subscribed, d.acks = false, d.acks[:0]
	err = d.conn.send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: d.stateTopic(), QoS: 1}}})
	if err != nil {
		return err
	}
	return d.conn.serve(d, d.w.now)
}

// connect completes CONNECT; the connection is cut when ctx ends. beforeDial, which may be nil,
// is called when the first bytes are ready to be sent.
func (d *device) connect(ctx context.Context, beforeDial func()) (_ *conn, err error) {
	t := d.w.target
	socket := &lazyConn{w: d.w, dial: func() (net.Conn, error) {
		if beforeDial != nil {
			beforeDial()
		}
		return t.dialSocket(ctx)
	}, ctx: ctx}
	defer func() {
		if err != nil {
			_ = socket.Close() // the earlier error is the one to report
		}
	}()
	var nc net.Conn = socket
	if d.tls == nil {
		err = socket.open()
	} else {
		secure := tls.Client(socket, d.tls)
		err = socket.withSlot(func() error { return t.handshake(context.Background(), secure) })
		nc, d.resumed = secure, secure.ConnectionState().DidResume
	}
	if err == nil && t.isWebsocket() {
		nc, err = upgrade(ctx, nc, t.url)
	}
	if err != nil {
		return nil, err
	}
	c := &conn{net: nc, clientID: d.w.clientID("d", d.number), version: d.w.cfg.Version}
	return c, c.handshake(d.w.connectPacket(identity{clientID: c.clientID, durable: true, user: d.number}))
}

// packet handles the SUBACK or a message.
func (d *device) packet(first byte, body []byte) error {
	pk, err := packets.Decode(first, body, d.conn.version)
	switch pk := pk.(type) {
	case *packets.Suback:
		if len(pk.Codes) != 1 || pk.Codes[0].Failed() {
			return fmt.Errorf("the subscription to %s was answered with %v", d.stateTopic(), pk.Codes)
		}
		d.subscribed = true
	case *packets.Publish:
		d.acks = appendAck(d.acks, d.conn.version, pk)
		d.message(pk.Payload)
	default:
		return errors.Join(err, unexpected(first, body, d.conn.version))
	}
	return nil
}

func (d *device) message(payload []byte) {
	s, ok := readStamp(payload, d.w.tag, d.w.filler)
	switch n := int64(s.number); {
	case !ok || int(s.publisher) != d.number:
		d.corrupt++
	case n == d.w.cfg.Count:
		d.retained = true // it is resent for each SUBSCRIBE
	case n == d.queued:
		d.queued++
	case n < d.queued:
		d.duplicates++
	default:
		d.disordered++
	}
}

// batch acknowledges the messages of one read, and notes when the device is served.
func (d *device) batch(now int64) error {
	if w := d.w; !d.served && d.subscribed && d.received() == w.cfg.Count+1 {
		d.served = true
		w.recorder.add(d.number, []int64{now - w.began.Load()})
		for last := w.lastServed.Load(); last < now && !w.lastServed.CompareAndSwap(last, now); {
			last = w.lastServed.Load()
		}
		if d.resumed {
			w.resumed.Add(1)
		}
		w.served.Add(1)
	}
	if len(d.acks) == 0 {
		return nil
	}
	err := d.conn.write(d.acks)
	d.acks = d.acks[:0]
	return err
}

// lazyConn is a connection that dials on its first write, so that the ClientHello is computed before the
// wave. Real devices each have their own CPU.
type lazyConn struct {
	net.Conn // nil until it is open
	ctx      context.Context
	dial     func() (net.Conn, error)
	unwatch  func() bool
	in       *bufio.Reader

	w              *wave
	paced, hasTurn bool
}

func (c *lazyConn) open() error {
	conn, err := c.dial()
	if err != nil {
		return err
	}
	c.Conn, c.in = conn, bufio.NewReader(conn)
	c.unwatch = context.AfterFunc(c.ctx, func() { _ = conn.SetDeadline(time.Now()) }) // it may be closed
	return conn.SetReadDeadline(time.Now().Add(dialTimeout))
}

// withSlot runs f, which holds a CPU slot except while it waits for the network.
func (c *lazyConn) withSlot(f func() error) error {
	c.paced = true
	defer func() { c.releaseSlot(); c.paced = false }()
	c.acquireSlot()
	return f()
}

func (c *lazyConn) acquireSlot() {
	if c.paced {
		c.w.cpuSlots <- struct{}{}
		c.w.makeWay.Pass()
		c.hasTurn = true
	}
}

func (c *lazyConn) releaseSlot() {
	if c.hasTurn {
		c.hasTurn = false
		<-c.w.cpuSlots
	}
}

// Write dials on the first call.
func (c *lazyConn) Write(p []byte) (int, error) {
	if c.Conn == nil {
		c.releaseSlot()
		if err := c.open(); err != nil {
			return 0, err
		}
	}
	return c.Conn.Write(p)
}

// Read reads all available input, so that one slot is enough to process a response.
func (c *lazyConn) Read(p []byte) (int, error) {
	if c.in.Buffered() == 0 {
		if err := c.ctx.Err(); err != nil { // the deadline that signals this may have been replaced
			return 0, err
		}
		c.releaseSlot()
		defer c.acquireSlot()
	}
	return c.in.Read(p)
}

// Close closes the connection if it is open.
func (c *lazyConn) Close() error {
	if c.Conn == nil {
		return nil
	}
	c.unwatch()
	return c.Conn.Close()
}
