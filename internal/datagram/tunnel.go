package datagram

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/hangup"
)

// tunnel carries the datagrams of another node's socket over a stream. Each datagram is three fields: the
// peer's address, the local address, and the data. Each field has a two-byte length prefix. The stream begins
// with a field for the socket's Name.
type tunnel struct {
	net.Conn
	name  string
	in    *bufio.Reader
	field []byte

	writing sync.Mutex
}

// tunnelTimeout is how long the other node may take to accept a datagram before the tunnel is closed.
const tunnelTimeout = 30 * time.Second

func newTunnel(conn net.Conn) *tunnel {
	return &tunnel{Conn: conn, in: bufio.NewReader(conn), field: make([]byte, MaximumSize)}
}

// acceptTunnel opens the leader's end of a tunnel.
func acceptTunnel(conn net.Conn) (*tunnel, error) {
	t := newTunnel(conn)
	_ = conn.SetReadDeadline(time.Now().Add(tunnelTimeout)) // the read reports any error
	name, err := t.readField()
	t.name = string(name)
	return t, errors.Join(err, conn.SetReadDeadline(time.Time{}))
}

// Name implements Conn.
func (t *tunnel) Name() string { return t.name }

// ReadFrom returns the next datagram. A broken tunnel is not the peers' fault, so errors match
// mqtt.ErrInterrupted.
func (t *tunnel) ReadFrom(p []byte) (int, net.Addr, error) {
	var path Path
	err := t.readAddress(&path.Remote)
	if err == nil {
		err = t.readAddress(&path.Local)
	}
	var data []byte
	if err == nil {
		data, err = t.readField()
	}
	if err != nil {
		return 0, nil, fmt.Errorf("%w: %w", hangup.ErrInterrupted, err)
	}
	return copy(p, data), path, nil
}

func (t *tunnel) readAddress(a *netip.AddrPort) error {
	field, err := t.readField()
	if err != nil {
		return err
	}
	return a.UnmarshalBinary(field)
}

// readField returns the next field, which is valid until the next call.
func (t *tunnel) readField() ([]byte, error) {
	if _, err := io.ReadFull(t.in, t.field[:2]); err != nil {
		return nil, err
	}
	field := t.field[:binary.BigEndian.Uint16(t.field)]
	_, err := io.ReadFull(t.in, field)
	return field, err
}

// WriteTo sends a datagram.
func (t *tunnel) WriteTo(p []byte, to net.Addr) (int, error) {
	path := PathOf(to)
	remote, _ := path.Remote.MarshalBinary() // it never fails
	local, _ := path.Local.MarshalBinary()
	if err := t.writeFields(remote, local, p); err != nil {
		return 0, fmt.Errorf("%w: %w", hangup.ErrInterrupted, err)
	}
	return len(p), nil
}

// writeFields closes the tunnel on failure, because a field may have been sent in part.
func (t *tunnel) writeFields(fields ...[]byte) error {
	var b []byte
	for _, field := range fields {
		b = append(binary.BigEndian.AppendUint16(b, uint16(len(field))), field...)
	}
	t.writing.Lock()
	defer t.writing.Unlock()
	_ = t.SetWriteDeadline(time.Now().Add(tunnelTimeout)) // the write reports any error
	_, err := t.Write(b)
	if err != nil {
		t.Conn.Close()
	}
	return err
}
