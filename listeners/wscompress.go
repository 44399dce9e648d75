package listeners

import (
	"errors"
	"fmt"
	"net"

	"github.com/gobwas/ws"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/internal/wsdeflate"
)

// opCompressed starts a binary frame that has the bit RSV1, "Per-Message Compressed" (RFC 7692, 6).
const opCompressed = ws.OpBinary | 0x40

// wsCompression is the state of a connection that has negotiated permessage-deflate.
type wsCompression struct {
	inflater    *wsdeflate.Inflater
	messageSize int // the most that is compressed as one message
}

// enableCompression must be called before the connection is used.
func (c *WebsocketConn) enableCompression(messageSize, maxPacketSize int) {
	c.compression = &wsCompression{wsdeflate.NewInflater(maxPacketSize), messageSize}
	c.decoder.state = c.decoder.state.Set(ws.StateExtended)
}

// readCompressed is Read for a connection with compression. It never receives more than the rest of a frame, so that no
// raw bytes have to be stored while a message is inflated.
func (c *WebsocketConn) readCompressed(p []byte) (int, error) {
	inflater := c.compression.inflater
	for c.readErr == nil {
		n, err := inflater.Read(p)
		if n > 0 {
			return n, nil
		}
		if err != nil {
			c.readErr = c.failInflating(err)
			break
		}
		n, err = c.receive(p[:c.decoder.wanted(len(p))])
		payload := c.decode(p[:n])
		switch {
		case n == 0 && err != nil:
			return 0, err // after some bytes, the next receive reports it again
		case c.decoder.compressed:
			inflater.Feed(p[:payload], c.decoder.endMessage())
		case payload > 0:
			return payload, nil
		}
	}
	inflater.Close()
	return 0, c.readErr
}

func (c *WebsocketConn) failInflating(err error) error {
	switch {
	case errors.Is(err, net.ErrClosed):
		return err
	case errors.Is(err, wsdeflate.ErrTooLarge):
		return c.fail(&wsError{ws.StatusMessageTooBig, err.Error()})
	default:
		return c.fail(&wsError{ws.StatusInvalidFramePayloadData, err.Error()})
	}
}

// writeCompressed is Write for a connection with compression.
func (c *WebsocketConn) writeCompressed(b []byte) (n int, err error) {
	c.writer.lock()
	for n < len(b) && err == nil {
		message := b[n:min(n+c.compression.messageSize, len(b))]
		if err = c.writer.messageLocked(message); err == nil {
			n += len(message)
		}
	}
	c.writer.unlock()
	if err != nil {
		return n, err
	}
	if err := c.flushPong(); err != nil {
		return n, fmt.Errorf("answer ping: %w", err)
	}
	return n, nil
}

// messageLocked sends one message, which it compresses if that makes it smaller.
func (w *wsWriter) messageLocked(message []byte) error {
	scratch := buffer.Borrow(len(message))
	defer buffer.Release(scratch)
	op := ws.OpBinary
	if payload, ok := wsdeflate.Compress(scratch, message); ok {
		op, message = opCompressed, payload
	}
	_, err := w.frameLocked(op, message)
	return err
}
