package testkit

import (
	"bytes"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// RawClient is a connection whose packets are collected as they come.
type RawClient struct {
	Conn net.Conn
	Mu   sync.Mutex
	In   []packets.Packet
}

func (l *RawClient) Take() (pks []packets.Packet) {
	if l == nil {
		return nil
	}
	l.Mu.Lock()
	defer l.Mu.Unlock()
	pks, l.In = l.In, nil
	return pks
}

func (l *RawClient) Read(v packets.Version) {
	r := packets.NewReader(l.Conn, 0)
	r.SetVersion(v)
	for {
		pk, err := r.ReadPacket()
		if err != nil {
			_ = l.Conn.Close()
			return
		}
		l.Mu.Lock()
		l.In = append(l.In, pk)
		l.Mu.Unlock()
	}
}

// Encode returns the bytes of packets.
func Encode(t *testing.T, v packets.Version, pks ...packets.Packet) []byte {
	t.Helper()
	var b []byte
	for _, pk := range pks {
		var err error
		if b, err = pk.Append(b, v); err != nil {
			t.Fatal(err)
		}
	}
	return b
}

// Exchange sends bytes on a new connection and returns all that comes back
// until the server closes it.
func Exchange(t *testing.T, s *mqtttest.Server, sent ...[]byte) []byte {
	t.Helper()
	conn := s.Conn(t)
	return FinishExchange(t, conn, sent...)
}

func FinishExchange(t *testing.T, conn net.Conn, sent ...[]byte) []byte {
	t.Helper()
	for _, b := range sent {
		if _, err := conn.Write(b); err != nil {
			t.Fatalf("write: %v", err)
		}
	}
	if err := conn.SetReadDeadline(time.Now().Add(5 * time.Second)); err != nil {
		t.Fatal(err)
	}
	got, err := io.ReadAll(conn)
	if err != nil {
		t.Fatalf("the server did not close the connection: %v; it sent % x", err, got)
	}
	return got
}

// DecodeAll decodes what a server sent.
func DecodeAll(t *testing.T, v packets.Version, b []byte) []packets.Packet {
	t.Helper()
	r := packets.NewReader(bytes.NewReader(b), 0)
	r.SetVersion(v)
	var list []packets.Packet
	for {
		pk, err := r.ReadPacket()
		if errors.Is(err, io.EOF) {
			return list
		}
		if err != nil {
			t.Fatalf("the server sent % x: %v", b, err)
		}
		list = append(list, pk)
	}
}
