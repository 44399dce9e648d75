package client

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// Client is a connection that a server has accepted. All methods may be called
// from many goroutines.
type Client struct {
	conn      *WatchedConn
	reader    *packets.Reader
	version   packets.Version
	connack   *packets.Connack
	accept    func(*packets.Publish) bool
	keepAlive time.Duration
	window    chan struct{} // one slot per QoS 1 or 2 message in flight: the Receive Maximum

	inbound map[uint16]struct{} // QoS 2 identifiers not released yet; owned by the reader
	aliases map[uint16]string   // Topic Aliases of the server; owned by the reader

	lastWrite  atomic.Int64 // unix nanoseconds
	unanswered atomic.Bool  // nothing has been received since the last PINGREQ
	busy       atomic.Bool  // OnMessage is running, so nothing is being read

	receiving chan struct{} // a semaphore, held from OnMessage until the acknowledgment is sent

	writeMu sync.Mutex // one packet at a time is encoded and written
	buf     []byte

	mu     sync.Mutex
	flows  map[uint16]*Flow
	nextID uint16
	err    error

	done       chan struct{} // closed after err is set
	goroutines sync.WaitGroup
}

// Connect is like Dial on an existing connection. It takes ownership of conn
// and closes it if the server refuses.
func Connect(ctx context.Context, conn net.Conn, o Options) (*Client, error) {
	o, err := o.withDefaults()
	if err != nil {
		conn.Close() // Connect owns conn
		return nil, err
	}
	watched := Watch(conn)
	connack, reader, err := Handshake(ctx, watched, o.connect())
	if err != nil {
		conn.Close() // the earlier error is the one that matters
		return nil, err
	}
	c := &Client{
		conn: watched, reader: reader, version: o.Version, connack: connack, accept: o.Accept,
		inbound: make(map[uint16]struct{}), aliases: make(map[uint16]string),
		flows: make(map[uint16]*Flow), receiving: make(chan struct{}, 1), done: make(chan struct{}),
	}
	c.lastWrite.Store(time.Now().UnixNano())
	c.apply(&o)
	c.goroutines.Go(c.read)
	if c.keepAlive > 0 {
		c.goroutines.Go(c.ping)
	}
	return c, nil
}

// Handshake sends a CONNECT and waits for CONNACK until ctx ends. Later packets are read
// from the Reader. A refusal is a *RefusedError, and the end of the stream is
// ErrNoAnswer.
func Handshake(ctx context.Context, conn net.Conn, pk *packets.Connect) (*packets.Connack, *packets.Reader, error) {
	sniffer := &protocolSniffer{from: conn}
	reader := packets.NewReader(sniffer, 0)
	reader.SetVersion(pk.Version)
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) }) // fails only if the connection is already closed
	ack, err := handshake(conn, reader, pk)
	if mismatch := sniffer.protocolError(); mismatch != nil && err != nil {
		err = mismatch
	}
	if !stop() {
		err = contextCause(ctx, err)
	}
	return ack, reader, err
}

func handshake(conn net.Conn, reader *packets.Reader, pk *packets.Connect) (*packets.Connack, error) {
	b, err := pk.Append(nil, pk.Version)
	if err != nil {
		return nil, fmt.Errorf("encode CONNECT: %w", err)
	}
	if _, err := conn.Write(b); err != nil {
		return nil, fmt.Errorf("send CONNECT: %w", err)
	}
	answer, err := reader.ReadPacket()
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, ErrNoAnswer
	}
	if _, mismatch := errors.AsType[*packets.Error](err); mismatch && pk.Version == packets.V5 {
		return nil, fmt.Errorf("%w; the server may support only older MQTT versions", err) // an older CONNACK has no properties
	}
	if err != nil {
		return nil, err
	}
	ack, ok := answer.(*packets.Connack)
	if !ok {
		return nil, fmt.Errorf("the server sent %s instead of CONNACK", answer.Type())
	}
	if ack.Code.Failed() {
		return nil, &RefusedError{Code: ack.Code, Reason: ack.Properties.ReasonString}
	}
	return ack, nil
}

// apply adopts the settings in CONNACK.
func (c *Client) apply(o *Options) {
	c.keepAlive = o.KeepAlive
	if p := &c.connack.Properties; p.Has(packets.PropServerKeepAlive) {
		c.keepAlive = time.Duration(p.ServerKeepAlive) * time.Second
	}
	slots := o.Inflight
	if limit := int(c.connack.Properties.ReceiveMaximum); limit > 0 {
		slots = min(slots, limit)
	}
	c.window = make(chan struct{}, slots)
}

// Connack returns the server's response to the CONNECT.
func (c *Client) Connack() *packets.Connack { return c.connack }

// Done is closed when the connection has ended. Err returns the reason.
func (c *Client) Done() <-chan struct{} { return c.done }

// Err returns nil while the connection is open, ErrClosed after Disconnect or Close, and a *DisconnectedError
// after a DISCONNECT from the server.
func (c *Client) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

// Disconnect sends DISCONNECT, waits until the server has closed the connection
// or ctx ends, and closes it: everything sent earlier has then arrived. With
// packets.CodeDisconnectWithWill the server publishes the Will Message (v5). A
// message being handled by OnMessage is acknowledged first, unless ctx ends
// sooner.
func (c *Client) Disconnect(ctx context.Context, code packets.Code) error {
	select {
	case c.receiving <- struct{}{}:
		<-c.receiving
	case <-ctx.Done():
	}
	err := c.write(&packets.Disconnect{Code: code})
	if err == nil {
		select {
		case <-c.done:
		case <-ctx.Done():
		}
	}
	c.finish(ErrClosed)
	c.goroutines.Wait()
	if errors.Is(err, ErrClosed) {
		return nil
	}
	return err
}

// Close drops the connection without a DISCONNECT, so the server publishes
// the Will Message. Calling it twice is harmless. It must not be called from
// OnMessage.
func (c *Client) Close() error {
	c.finish(ErrClosed)
	c.goroutines.Wait()
	return nil
}

// setErr records why the connection ended, unless a reason is already set.
func (c *Client) setErr(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.err = err
	}
}

// finish closes the connection and fails all pending flows.
func (c *Client) finish(err error) {
	c.setErr(err)
	c.mu.Lock()
	defer c.mu.Unlock()
	select {
	case <-c.done:
	default:
		close(c.done)
		_ = c.conn.Close() // it may be closed by the server already
	}
}

// write encodes and sends one packet. A write error closes the connection.
func (c *Client) write(pk packets.Packet) error {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	if err := c.Err(); err != nil {
		return err
	}
	b, err := pk.Append(c.buf[:0], c.version)
	if err != nil {
		return fmt.Errorf("encode %s: %w", pk.Type(), err)
	}
	c.buf = b
	if cap(c.buf) > maxRetainedBuffer {
		c.buf = nil
	}
	if limit := c.connack.Properties.MaximumPacketSize; limit > 0 && uint64(len(b)) > uint64(limit) {
		return fmt.Errorf("%s of %d bytes exceeds the server's maximum packet size of %d", pk.Type(), len(b), limit)
	}
	if pk.Type() == packets.TypeDisconnect {
		c.setErr(ErrClosed) // nothing may follow it [MQTT-3.14.4-2]
	}
	if _, err := c.conn.Write(b); err != nil {
		select {
		case <-c.done:
			return c.Err() // the reader has closed the connection and recorded the reason
		default:
		}
		err = fmt.Errorf("send %s: %w", pk.Type(), err)
		c.finish(err)
		return err
	}
	c.lastWrite.Store(time.Now().UnixNano())
	return nil
}

// maxRetainedBuffer is the largest encoding buffer that is reused for the next packet.
const maxRetainedBuffer = 64 << 10

// randomID generates a Client Identifier that is valid in MQTT 3.1.
func randomID() string {
	var b [6]byte
	_, _ = rand.Read(b[:]) // crypto/rand never fails
	return "linnet-" + hex.EncodeToString(b[:])
}
