package listeners

import (
	"net"
	"time"

	"github.com/linnetmq/linnet/internal/pause"
)

// The deadlines of the PROXY header, the TLS handshake and HTTP requests are extended after a pause of the process.

// headerReader reads a PROXY header.
type headerReader struct {
	conn     net.Conn
	deadline pause.Deadline
}

func (r *headerReader) Read(p []byte) (int, error) { return r.deadline.Read(r.conn, p) }

// SetReadDeadline implements net.Conn.
func (c *sniffConn) SetReadDeadline(t time.Time) error {
	c.deadline.Record(t)
	return c.Conn.SetReadDeadline(t)
}

// SetDeadline implements net.Conn.
func (j *rawTransport) SetDeadline(t time.Time) error {
	j.readDeadline.Record(t)
	j.writeDeadline.Record(t)
	return j.Conn.SetDeadline(t)
}

// SetReadDeadline implements net.Conn.
func (j *rawTransport) SetReadDeadline(t time.Time) error {
	j.readDeadline.Record(t)
	return j.Conn.SetReadDeadline(t)
}
