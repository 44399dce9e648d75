package client

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsflate"

	"github.com/linnetmq/linnet/internal/wsdeflate"
)

// webSocketConn is a byte stream over the binary frames of a WebSocket. Reading
// is for one goroutine; writing for many.
type webSocketConn struct {
	net.Conn
	in   *bufio.Reader
	left int64 // unread payload bytes of the current frame

	inflater   *wsdeflate.Inflater // nil unless compression was negotiated
	compressed bool                // the current message is, and has not been fed completely
	fragmented bool                // more frames of the current message follow

	mu     sync.Mutex // one frame at a time is written
	closed bool       // a close frame was sent
}

func newWebSocketConn(conn net.Conn, buffered *bufio.Reader) *webSocketConn {
	if buffered == nil {
		buffered = bufio.NewReader(conn)
	}
	return &webSocketConn{Conn: conn, in: buffered}
}

// NetConn implements conninfo.Wrapper.
func (c *webSocketConn) NetConn() net.Conn { return c.Conn }

// Read reads from the payload of data frames and answers control frames.
func (c *webSocketConn) Read(p []byte) (int, error) {
	for len(p) > 0 {
		if c.inflater != nil {
			if n, err := c.inflater.Read(p); err != nil {
				return 0, fmt.Errorf("WebSocket: %w", err)
			} else if n > 0 {
				return n, nil
			}
		}
		var err error
		switch {
		case c.compressed && (c.left > 0 || !c.fragmented):
			err = c.feed(p[:min(len(p), wsdeflate.MaxFeed)])
		case c.left > 0:
			return c.readPayload(p)
		default:
			err = c.nextFrame()
		}
		if err != nil {
			return 0, err
		}
	}
	return 0, nil
}

// feed passes the next part of a compressed message to the inflater.
func (c *webSocketConn) feed(scratch []byte) (err error) {
	n := 0
	if c.left > 0 {
		if n, err = c.readPayload(scratch); n == 0 {
			return err
		}
	}
	c.compressed = c.left > 0 || c.fragmented
	c.inflater.Feed(scratch[:n], !c.compressed)
	return nil
}

func (c *webSocketConn) readPayload(p []byte) (int, error) {
	n, err := c.in.Read(p[:min(int64(len(p)), c.left)])
	c.left -= int64(n)
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// nextFrame reads a frame's header; it handles control frames completely.
func (c *webSocketConn) nextFrame() error {
	h, err := ws.ReadHeader(c.in)
	if err != nil {
		return err
	}
	h, compressed, err := wsflate.UnsetBit(h) // RFC 7692, 6.1
	switch {
	case err != nil || h.Rsv != 0 || (compressed && c.inflater == nil):
		return errors.New("WebSocket: the server set a reserved bit")
	case c.compressed && h.OpCode == ws.OpBinary:
		return errors.New("WebSocket: the server started a message inside another one")
	case h.Masked:
		return errors.New("WebSocket: the server sent a masked frame")
	case h.OpCode == ws.OpBinary || h.OpCode == ws.OpContinuation:
		c.left, c.fragmented, c.compressed = h.Length, !h.Fin, c.compressed || compressed
		return nil
	case h.OpCode.IsControl() && h.Length <= ws.MaxControlFramePayloadSize:
		return c.control(h)
	}
	return fmt.Errorf("WebSocket: the server sent a frame of type %d, not binary", h.OpCode) // [MQTT-6.0.0-1]
}

func (c *webSocketConn) control(h ws.Header) error {
	payload := make([]byte, h.Length)
	if _, err := io.ReadFull(c.in, payload); err != nil {
		return err
	}
	switch h.OpCode {
	case ws.OpPing:
		return c.frame(ws.NewPongFrame(payload))
	case ws.OpClose:
		_ = c.frame(ws.NewCloseFrame(payload)) // the server may be gone already
		return io.EOF
	default:
		return nil // an unsolicited pong is ignored
	}
}

// Write sends p as one binary frame. With compression, p should hold at most one packet and wsdeflate.MaxMessage bytes.
func (c *webSocketConn) Write(p []byte) (int, error) {
	f := ws.NewBinaryFrame(p)
	if c.inflater != nil {
		if payload, ok := wsdeflate.Compress(nil, p); ok {
			f = ws.NewBinaryFrame(payload)
			f.Header.Rsv = ws.Rsv(true, false, false) // RFC 7692, 6
		}
	}
	if err := c.frame(f); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (c *webSocketConn) frame(f ws.Frame) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return net.ErrClosed
	}
	c.closed = f.Header.OpCode == ws.OpClose
	b, err := ws.CompileFrame(ws.MaskFrame(f))
	if err != nil {
		return err
	}
	_, err = c.Conn.Write(b)
	return err
}

// closeTimeout is how long a peer that is not reading may delay Close.
const closeTimeout = time.Second

// Close sends a close frame and closes the connection.
func (c *webSocketConn) Close() error {
	if c.inflater != nil {
		defer c.inflater.Close()
	}
	_ = c.Conn.SetWriteDeadline(time.Now().Add(closeTimeout))                       // also unblocks a stuck writer
	_ = c.frame(ws.NewCloseFrame(ws.NewCloseFrameBody(ws.StatusNormalClosure, ""))) // the server may be gone already
	return c.Conn.Close()
}
