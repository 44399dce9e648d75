package mqtt

import (
	"bytes"
	"io"
	"net"
	"testing"

	"github.com/linnetmq/linnet/internal/bare"
	"github.com/linnetmq/linnet/packets"
)

// Those who are written to together get the same as each alone, and who cannot take it now,
// or never, holds up nobody.
func TestFlushEach(t *testing.T) {
	t.Parallel()
	const full, closed, large, stream = 3, 5, 7, 9
	s := New(nil)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if l, err = bare.Listener(l); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }() // it has served
	var clients []*Client
	var ends []net.Conn
	var before int64 // bytes that the full one has
	for i := range 3 * batchedWriteSize {
		near, far := net.Pipe()
		if i != stream {
			if far, err = net.Dial("tcp", l.Addr().String()); err != nil {
				t.Fatal(err)
			}
			if near, err = l.Accept(); err != nil {
				t.Fatal(err)
			}
		}
		t.Cleanup(func() { _, _ = near.Close(), far.Close() })
		c := s.newClient(near, "")
		switch i {
		case full:
			for all := true; all; {
				var n int
				if n, all, err = c.transport.TryWrite(make([]byte, 1<<20)); err != nil {
					t.Fatal(err)
				}
				before += int64(n)
			}
		case closed:
			if err := c.conn.Close(); err != nil {
				t.Fatal(err)
			}
		}
		if err := c.appendBytes(packets.TypePublish, flushed(i, i == large)); err != nil {
			t.Fatal(err)
		}
		clients, ends = append(clients, c), append(ends, far)
	}
	flushEach(clients, nil)
	for i, end := range ends {
		if i == closed {
			if !clients[i].Ending() {
				t.Error("a client whose connection is closed goes on")
			}
			continue
		}
		if i == full {
			if _, err := io.CopyN(io.Discard, end, before); err != nil {
				t.Fatal(err)
			}
		}
		want := flushed(i, i == large)
		got := make([]byte, len(want))
		if _, err := io.ReadFull(end, got); err != nil || !bytes.Equal(got, want) {
			t.Errorf("client %d got %d bytes, %v", i, len(got), err)
		}
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

// flushed is what is queued for client i.
func flushed(i int, large bool) []byte {
	if large {
		return bytes.Repeat([]byte{byte(i)}, batchedWriteBytes+1)
	}
	return []byte{byte(i), 1}
}
