package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/linnetmq/linnet/test/brokerproc"
)

// This file is the edge's end of version 1 of the link protocol, which internal/edge describes. An edge.Uplink would need
// a goroutine and a buffer for each device without a socket, and so more memory than the leader.

const (
	kindHeartbeat = 0
	kindOpen      = 1
	kindData      = 2
	kindCredit    = 3
	kindEnd       = 4
	kindClose     = 5
	kindMatch     = 8

	endReset = 1
	matchNo  = 1
	matchYes = 2

	initialWindow = 32 << 10
	writePace     = 250 * time.Microsecond
	heartbeat     = 500 * time.Millisecond
)

// socketsCommand is the first argument of the child process that runs holdSockets.
const socketsCommand = "hold-sockets"

// link is the connection of a simulated edge node to the leader, or that to a child process with sockets at a real edge
// node. A process for each edge node overcomes the limit on descriptors. fleet.mu guards the fields.
type link struct {
	conn    io.ReadWriteCloser
	sockets bool          // it leads to a child process
	wake    chan struct{} // capacity 1
	out     []byte
	streams []*client
	closed  bool
}

// child is the standard input and output of a child process.
type child struct{ *brokerproc.Process }

func (c child) Read(b []byte) (int, error)  { return c.Stdout.Read(b) }
func (c child) Write(b []byte) (int, error) { return c.Stdin.Write(b) }
func (c child) Close() error                { return c.Kill() }

func openLink(ctx context.Context, c *cluster, number int) (*link, error) {
	if c.edges != nil {
		p, err := brokerproc.StartSelf(ctx, socketsCommand, c.edges[number].address)
		return &link{conn: child{p}, sockets: true, wake: make(chan struct{}, 1)}, err
	}
	conn, err := (&tls.Dialer{Config: c.edgeTLS}).DialContext(ctx, "tcp", c.leader.address)
	if err != nil {
		return nil, err
	}
	hello := fmt.Sprintf(`{"version":1,"node":"edge%d","cores":16}`, number)
	var size uint16
	if _, err = conn.Write(append([]byte{'l', 0, byte(len(hello))}, hello...)); err == nil {
		err = binary.Read(conn, binary.BigEndian, &size)
	}
	if err == nil {
		_, err = io.CopyN(io.Discard, conn, int64(size))
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open a link: %w", err), conn.Close())
	}
	return &link{conn: conn, wake: make(chan struct{}, 1)}, nil
}

func appendFrame(b []byte, stream uint32, kind byte, body []byte) []byte {
	return append(binary.BigEndian.AppendUint64(b, uint64(stream)<<32|uint64(kind)<<24|uint64(len(body))), body...)
}

func cutFrame(b []byte) (stream uint32, kind byte, body []byte) {
	return binary.BigEndian.Uint32(b), b[4], b[8:]
}

func scanFrames(r io.Reader) *bufio.Scanner {
	frames := bufio.NewScanner(r)
	frames.Buffer(make([]byte, 256<<10), 0)
	frames.Split(func(b []byte, _ bool) (int, []byte, error) {
		if len(b) >= 8 {
			if size := 8 + int(binary.BigEndian.Uint64(b)&0xffffff); size <= len(b) {
				return size, b[:size], nil
			}
		}
		return 0, nil, nil
	})
	return frames
}

// send buffers a frame.
func (l *link) send(stream uint32, kind byte, body ...byte) {
	l.out = appendFrame(l.out, stream, kind, body)
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// writeLink writes a link's frames until that fails, which readLink reports.
func (f *fleet) writeLink(l *link) {
	tick := time.NewTicker(heartbeat)
	defer tick.Stop()
	var out []byte
	for {
		select {
		case <-l.wake:
			f.mu.Lock()
		case <-tick.C:
			f.mu.Lock()
			l.send(0, kindHeartbeat)
		}
		out, l.out = l.out, out[:0]
		f.mu.Unlock()
		if _, err := l.conn.Write(out); err != nil {
			return
		}
		time.Sleep(writePace) //nolint:forbidigo // a busy edge node paces its writes too
	}
}

// readLink handles a link's frames until it is closed.
func (f *fleet) readLink(l *link) {
	frames := scanFrames(l.conn)
	for more := true; more; {
		more = frames.Scan()
		f.mu.Lock()
		switch b := frames.Bytes(); {
		case l.closed:
		case !more:
			f.fail(errors.Join(errors.New("a link was closed"), frames.Err()))
		case int(binary.BigEndian.Uint32(b)) < len(l.streams):
			c := l.streams[binary.BigEndian.Uint32(b)]
			if err := f.handleFrame(c, b[4], b[8:]); err != nil {
				f.fail(fmt.Errorf("%s: %w", c.name(), err))
			}
		}
		f.mu.Unlock()
	}
}

func (f *fleet) handleFrame(c *client, kind byte, body []byte) error {
	switch kind {
	case kindCredit:
		c.credit += int(binary.BigEndian.Uint32(body))
		c.flush()
	case kindData:
		if c.consumed += uint32(len(body)); c.consumed >= initialWindow/2 {
			c.grant(c.consumed)
			c.consumed = 0
		}
		return f.receive(c, body)
	case kindMatch:
		end, result := 2+int(binary.BigEndian.Uint16(body)), byte(matchNo)
		if string(body[2:end]) == f.hash && string(body[end:]) == f.password { // a real edge node hashes on its own CPU
			result = matchYes
		}
		c.link.send(c.stream, kindMatch, result)
	case kindClose:
		if c.link.send(c.stream, kindClose); c.state != lost {
			return fmt.Errorf("the connection was closed: %q", body)
		}
	}
	return nil
}

// open gives a client a new stream, and an address of its own. A simulated edge node sends nothing to that address.
func (l *link) open(c *client) {
	*c = client{number: c.number, hasSession: c.hasSession, packetID: c.packetID, link: l, stream: uint32(len(l.streams)), state: connecting}
	l.streams = append(l.streams, c)
	if l.sockets { // TCP has its own flow control
		c.credit = math.MaxInt32
		l.send(c.stream, kindOpen, 127, byte(1+c.number>>16), byte(c.number>>8), byte(c.number))
		return
	}
	const info = `{"listener":"devices","remote":{"network":"tcp","text":"10.%d.%d.%d:50000"},"local":{"network":"tcp","text":"192.0.2.1:1883"}}`
	l.send(c.stream, kindOpen, fmt.Appendf(nil, info, byte(c.number>>16), byte(c.number>>8), byte(c.number))...)
}

// flush sends as much of a client's output as its credit allows.
func (c *client) flush() {
	for c.credit > 0 && len(c.unsent) > 0 {
		n := min(c.credit, len(c.unsent), initialWindow)
		c.link.send(c.stream, kindData, c.unsent[:n]...)
		if c.credit, c.unsent = c.credit-n, c.unsent[n:]; len(c.unsent) == 0 {
			c.unsent = nil
		}
	}
}

func (c *client) grant(n uint32) {
	c.link.send(c.stream, kindCredit, binary.BigEndian.AppendUint32(nil, n)...)
}
