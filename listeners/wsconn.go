package listeners

import (
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"

	"github.com/linnetmq/linnet/internal/conninfo"
)

// wsCloseTimeout bounds how long a close frame may take to reach the kernel.
const wsCloseTimeout = 100 * time.Millisecond

// wsError is a WebSocket protocol violation, with the status code for the close frame.
type wsError struct {
	status ws.StatusCode
	reason string
}

// Error describes the violation.
func (e *wsError) Error() string { return "WebSocket: " + e.reason }

// errTextFrame answers anything but binary data frames [MQTT-6.0.0-1].
var errTextFrame = &wsError{ws.StatusUnsupportedData, "received a text frame, but MQTT requires binary frames"}

// errReservedBits answers a misplaced RSV1 (RFC 7692, 6.1), and the other reserved bits (RFC 6455, 5.2).
var errReservedBits = &wsError{ws.StatusProtocolError, "only RSV1 may be set, and only in the first frame of a message"}

// WebsocketConn is the MQTT byte stream inside a WebSocket: Read returns payload
// bytes without regard to frames [MQTT-6.0.0-2], Write sends one binary frame.
// Read also answers pings and close frames, so one goroutine (and only one at a
// time) must keep reading. Write may be called concurrently.
//
// It holds no buffer. Read decodes in the caller's buffer, so a large one saves work.
type WebsocketConn struct {
	conn    net.Conn
	source  net.Addr // reported by an HTTP proxy, or nil
	from    provenance
	early   string // sent after the handshake, not yet read
	decoder wsDecoder
	readErr error // ends all reading

	writer  wsWriter
	pong    atomic.Pointer[[]byte] // payload of the newest ping without an answer
	closing atomic.Bool

	compression *wsCompression // nil unless it was negotiated
}

// newWebsocketConn wraps a connection whose handshake is done. early is
// what was received after the handshake.
func newWebsocketConn(conn net.Conn, early []byte) *WebsocketConn {
	return &WebsocketConn{conn: conn, early: string(early), decoder: newWSDecoder(), writer: wsWriter{conn: conn}}
}

var (
	_ conninfo.Wrapper    = (*WebsocketConn)(nil)
	_ conninfo.HalfCloser = (*WebsocketConn)(nil)
)

// NetConn returns the underlying connection, which is a *tls.Conn for wss.
func (c *WebsocketConn) NetConn() net.Conn { return c.conn }

// Origin returns the web origin of the page that opened the connection in a
// browser, as the browser reported it ("https://app.example.com"), or "" if the
// client is not a browser.
func (c *WebsocketConn) Origin() string { return c.from.origin }

// Read fills p with payload bytes of binary frames. It returns io.EOF when the
// client has sent a close frame, and an error after closing the connection when
// the client breaks the protocol. A Read that ran into its deadline can be
// repeated.
func (c *WebsocketConn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	if c.compression != nil {
		return c.readCompressed(p)
	}
	for c.readErr == nil {
		n, err := c.receive(p)
		payload := c.decode(p[:n])
		if payload > 0 {
			return payload, nil // the next Read reports any error
		}
		if err != nil && c.readErr == nil {
			return 0, err
		}
	}
	return 0, c.readErr
}

// receive reads raw bytes, first those that came with the handshake.
func (c *WebsocketConn) receive(p []byte) (int, error) {
	if len(c.early) > 0 {
		n := copy(p, c.early)
		if c.early = c.early[n:]; len(c.early) == 0 {
			c.early = "" // release the backing memory
		}
		return n, nil
	}
	return c.conn.Read(p)
}

// decode moves the payload in raw to its front and returns how much it is.
// Control frames are answered on the way.
func (c *WebsocketConn) decode(raw []byte) (payload int) {
	for next := 0; next < len(raw) && c.readErr == nil; {
		var control bool
		var err error
		next, payload, control, err = c.decoder.next(raw, next, payload)
		switch {
		case err != nil:
			c.readErr = c.fail(err)
		case control:
			c.readErr = c.answer(c.decoder.frame.OpCode, c.decoder.control)
		}
	}
	return payload
}

// answer reacts to a control frame and returns the error that ends reading, if any.
func (c *WebsocketConn) answer(op ws.OpCode, payload []byte) error {
	switch op {
	case ws.OpPing:
		return c.answerPing(payload)
	case ws.OpClose:
		return c.answerClose(payload)
	default:
		return nil // an unsolicited pong is allowed and ignored
	}
}

// answerPing sends a pong, or leaves it to the Write in progress: a reader
// never waits for a writer. Only the newest ping needs an answer.
func (c *WebsocketConn) answerPing(payload []byte) error {
	payload = append([]byte(nil), payload...)
	c.pong.Store(&payload)
	return c.flushPong()
}

// flushPong sends the pending pong, unless a write is in progress. Writers call it after releasing the lock.
func (c *WebsocketConn) flushPong() error {
	for c.pong.Load() != nil && c.writer.tryLock() {
		var err error
		if payload := c.pong.Swap(nil); payload != nil {
			_, err = c.writer.frameLocked(ws.OpPong, *payload)
		}
		c.writer.unlock()
		if err != nil {
			return err
		}
	}
	return nil
}

// answerClose completes the closing handshake. It returns io.EOF after a proper one.
func (c *WebsocketConn) answerClose(payload []byte) error {
	if len(payload) == 0 {
		c.sendClose(ws.StatusNormalClosure, "")
		return io.EOF
	}
	if len(payload) == 1 {
		return c.fail(&wsError{ws.StatusProtocolError, "invalid one-byte close frame"})
	}
	status, reason := ws.ParseCloseFrameData(payload)
	if err := ws.CheckCloseFrameData(status, reason); err != nil {
		return c.fail(&wsError{ws.StatusProtocolError, err.Error()})
	}
	c.sendClose(status, "")
	return io.EOF
}

// fail sends a close frame that describes the violation, and closes the connection [MQTT-6.0.0-1]. It returns
// err for the reader.
func (c *WebsocketConn) fail(err error) error {
	status := ws.StatusProtocolError
	if breach, ok := errors.AsType[*wsError](err); ok {
		status = breach.status
	}
	c.sendClose(status, err.Error())
	c.conn.Close() // err is what matters
	return err
}

// Write sends b as one binary frame [MQTT-6.0.0-1], or with compression as several if it is large. After an error that cut a
// frame in two every later Write fails.
func (c *WebsocketConn) Write(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	if c.compression != nil {
		return c.writeCompressed(b)
	}
	c.writer.lock()
	n, err := c.writer.frameLocked(ws.OpBinary, b)
	c.writer.unlock()
	if err != nil {
		return n, err
	}
	if err := c.flushPong(); err != nil {
		return n, fmt.Errorf("answer ping: %w", err)
	}
	return n, nil
}

// CloseWrite sends a close frame, which the client answers with its own: Read returns
// io.EOF then (RFC 6455, 7.1.1). Nothing can be written anymore.
func (c *WebsocketConn) CloseWrite() error {
	c.sendClose(ws.StatusNormalClosure, "")
	return nil
}

// Close sends a close frame if the socket accepts it promptly, and closes the connection.
func (c *WebsocketConn) Close() error {
	if c.compression != nil {
		defer c.compression.inflater.Close()
	}
	c.sendClose(ws.StatusNormalClosure, "")
	return c.conn.Close()
}

// sendClose sends a close frame, once, unless a writer or the socket is stuck.
func (c *WebsocketConn) sendClose(status ws.StatusCode, reason string) {
	if c.closing.Swap(true) || !c.writer.lockWithin(wsCloseTimeout) {
		return
	}
	defer c.writer.unlock()
	if c.conn.SetWriteDeadline(time.Now().Add(wsCloseTimeout)) == nil {
		// Best effort: the connection ends either way.
		_, _ = c.writer.frameLocked(ws.OpClose, ws.NewCloseFrameBody(status, reason))
	}
	c.writer.endLocked()
}

// LocalAddr returns the local address of the underlying connection.
func (c *WebsocketConn) LocalAddr() net.Addr { return c.conn.LocalAddr() }

// RemoteAddr returns the client's address, the one that a trusted proxy named if any.
func (c *WebsocketConn) RemoteAddr() net.Addr {
	if c.source != nil {
		return c.source
	}
	return c.conn.RemoteAddr()
}

// SetDeadline sets both deadlines of the underlying connection.
func (c *WebsocketConn) SetDeadline(t time.Time) error { return c.conn.SetDeadline(t) }

// SetReadDeadline sets the read deadline of the underlying connection.
func (c *WebsocketConn) SetReadDeadline(t time.Time) error { return c.conn.SetReadDeadline(t) }

// SetWriteDeadline sets the write deadline of the underlying connection.
func (c *WebsocketConn) SetWriteDeadline(t time.Time) error { return c.conn.SetWriteDeadline(t) }
