package listeners

import (
	"encoding/binary"
	"io"
	"net"
	"sync"

	"github.com/gobwas/ws"

	"github.com/linnetmq/linnet/internal/tlsrecord"
)

// wsChunk is how much is joined into one write where writev is not possible; a
// TLS record holds no more.
const wsChunk = 16 << 10

var wsChunks = sync.Pool{New: func() any { return new([wsChunk]byte) }}

// wsWriter writes whole frames, one writer at a time.
type wsWriter struct {
	wsLock

	// The fields below belong to the holder of the lock.
	conn net.Conn
	head [ws.MaxHeaderSize]byte
	err  error // ends all writing: a frame was cut in two, or a close frame sent
}

// endLocked makes all later writes fail.
func (w *wsWriter) endLocked() {
	if w.err == nil {
		w.err = net.ErrClosed
	}
}

// frameLocked sends one frame and returns how much of payload was sent.
func (w *wsWriter) frameLocked(op ws.OpCode, payload []byte) (int, error) {
	if w.err != nil {
		return 0, w.err
	}
	head := appendServerHeader(w.head[:0], op, len(payload))
	n, err := w.write(head, payload)
	if err != nil && n > 0 {
		w.err = err // the client waits for the rest of this frame
	}
	return max(0, n-len(head)), err
}

// write sends header and payload in the way that suits the connection.
func (w *wsWriter) write(head, payload []byte) (int, error) {
	if under, ok := w.conn.(*rawTransport); ok && under.diverted != nil {
		return writeBoth(under, head, payload)
	}
	if tcp := tcpIn(w.conn); tcp != nil {
		return writeVector(tcp, head, payload)
	}
	return w.writeJoined(head, payload)
}

// tcpIn returns the TCP socket under conn, or nil if there is none or a layer such as TLS transforms the
// bytes.
func tcpIn(conn net.Conn) *net.TCPConn {
	if under, ok := conn.(*rawTransport); ok {
		conn = under.NetConn()
	}
	if proxied, ok := conn.(*ProxyConn); ok {
		conn = proxied.NetConn()
	}
	tcp, _ := conn.(*net.TCPConn)
	return tcp
}

// writeBoth is for a connection that coalesces writes itself.
func writeBoth(conn io.Writer, head, payload []byte) (int, error) {
	n, err := conn.Write(head)
	if err != nil || len(payload) == 0 {
		return n, err
	}
	m, err := conn.Write(payload)
	return n + m, err
}

// wsVector is pooled so that writeVector does not allocate.
type wsVector struct {
	parts   [2][]byte
	buffers net.Buffers
}

var wsVectors = sync.Pool{New: func() any { return new(wsVector) }}

// writeVector lets the kernel join header and payload.
func writeVector(tcp *net.TCPConn, head, payload []byte) (int, error) {
	v, _ := wsVectors.Get().(*wsVector) // the pool holds no other type
	v.parts = [2][]byte{head, payload}
	v.buffers = v.parts[:]
	n, err := v.buffers.WriteTo(tcp)
	*v = wsVector{} // do not retain the caller's payload
	wsVectors.Put(v)
	return int(n), err
}

// writeJoined copies the header and the beginning of payload together, so that a
// small frame is one write and one TLS record.
func (w *wsWriter) writeJoined(head, payload []byte) (int, error) {
	chunk, _ := wsChunks.Get().(*[wsChunk]byte) // the pool holds no other type
	defer wsChunks.Put(chunk)
	size := copy(chunk[:], head)
	joined := copy(chunk[size:], payload)
	n, err := tlsrecord.Write(w.conn, chunk[:size+joined])
	if err != nil || joined == len(payload) {
		return n, err
	}
	rest, err := tlsrecord.Write(w.conn, payload[joined:])
	return n + rest, err
}

// appendServerHeader appends the header of a whole, unmasked frame.
func appendServerHeader(dst []byte, op ws.OpCode, length int) []byte {
	const final = 0x80
	dst = append(dst, final|byte(op))
	switch {
	case length < 126:
		return append(dst, byte(length))
	case length <= 0xffff:
		return binary.BigEndian.AppendUint16(append(dst, 126), uint16(length))
	}
	return binary.BigEndian.AppendUint64(append(dst, 127), uint64(length))
}
