// Package rawclient is the MQTT connection of the benchmark programs. It performs the handshake of
// internal/client, and then leaves all packets to the caller. It has no goroutines and acknowledges
// nothing on its own, so a benchmark controls exactly what is sent in each system call.
package rawclient

import (
	"bufio"
	"context"
	"io"
	"net"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
)

// Conn is an MQTT connection. Its Read and Write methods bypass the packet reader, so callers may use
// Read only while no received packet is buffered. Send and ReadPacket must not run concurrently.
type Conn struct {
	net.Conn
	version packets.Version
	reader  *packets.Reader
	in      io.Reader // what reader reads from
	out     []byte    // packets that Send has buffered
}

// Dial connects to a broker, sends connect, and waits for a successful CONNACK.
func Dial(ctx context.Context, network, address string, connect *packets.Connect) (*Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return Connect(ctx, conn, connect)
}

// Connect is like Dial for an open connection, which it closes after an error.
func Connect(ctx context.Context, conn net.Conn, connect *packets.Connect) (c *Conn, err error) {
	c = &Conn{Conn: conn, version: connect.Version}
	c.in = flushingReader{c}
	if _, c.reader, err = client.Handshake(ctx, readerConn{conn, c}, connect); err != nil {
		_ = conn.Close() // the handshake's error is the one to report
		return nil, err
	}
	return c, nil
}

// BufferReads makes ReadPacket read up to size bytes from the network at a time.
func (c *Conn) BufferReads(size int) { c.in = bufio.NewReaderSize(c.in, size) }

// Send buffers a packet. The buffer is written when ReadPacket has to wait for the network, so that
// many packets share one system call.
func (c *Conn) Send(pk packets.Packet) error {
	out, err := pk.Append(c.out, c.version)
	if err == nil {
		c.out = out
	}
	return err
}

// ReadPacket returns the next packet from the broker.
func (c *Conn) ReadPacket() (packets.Packet, error) { return c.reader.ReadPacket() }

// Request sends a packet, and waits for the next packet from the broker.
func (c *Conn) Request(pk packets.Packet) error {
	err := c.Send(pk)
	if err == nil {
		_, err = c.ReadPacket()
	}
	return err
}

// readerConn is the connection under the packet reader. It reads from Conn.in.
type readerConn struct {
	net.Conn
	c *Conn
}

// Read implements io.Reader.
func (r readerConn) Read(b []byte) (int, error) { return r.c.in.Read(b) }

// flushingReader writes a Conn's buffered packets before each read from the network.
type flushingReader struct{ c *Conn }

// Read implements io.Reader.
func (f flushingReader) Read(b []byte) (int, error) {
	if out := f.c.out; len(out) > 0 {
		f.c.out = out[:0]
		if _, err := f.c.Write(out); err != nil {
			return 0, err
		}
	}
	return f.c.Read(b)
}
