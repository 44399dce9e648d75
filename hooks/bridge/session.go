package bridge

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/packets"
)

// session is the client side of a connection to the bridge's session in the broker. It uses MQTT 5.0,
// receives durable messages at QoS 1, and acknowledges them in any order.
type session struct {
	deferrals deferrals

	conn    net.Conn
	reader  *packets.Reader
	window  int
	connack *packets.Connack
	ended   chan struct{} // closed when read has returned
	writer  sync.WaitGroup
	wake    chan struct{} // capacity 1; signaled when there is data to write
	oldest  ageTracker

	pingreqs, pingresps int // guarded by inbound.mu

	mu     sync.Mutex
	out    []byte // to be written
	closed bool
}

// readBuffer is the size of the read buffer.
const readBuffer = 64 << 10

func newSession(conn net.Conn, window int) *session {
	return &session{
		conn: conn, reader: packets.NewReader(bufio.NewReaderSize(conn, readBuffer), 0), window: window,
		ended: make(chan struct{}), wake: make(chan struct{}, 1),
	}
}

// handshake connects and starts the writer. A forwarder's first connection sets Clean Start, which discards
// the packet identifiers of flows that earlier forwarders left incomplete.
func (s *session) handshake(first bool) error {
	connect := &packets.Connect{Version: packets.V5, CleanStart: first}
	connect.Properties.ReceiveMaximum = uint16(s.window)
	b, err := connect.Append(nil, packets.V5)
	if err != nil {
		return err
	}
	if _, err := s.conn.Write(b); err != nil {
		return err
	}
	s.reader.SetVersion(packets.V5)
	pk, err := s.reader.ReadPacket()
	if err != nil {
		return err
	}
	ack, ok := pk.(*packets.Connack)
	switch {
	case !ok:
		return fmt.Errorf("received %s instead of CONNACK", pk.Type())
	case ack.Code.Failed():
		return fmt.Errorf("the session was refused: %w %s", ack.Code, ack.Properties.ReasonString)
	}
	s.connack = ack
	s.writer.Go(s.write)
	return nil
}

// read handles incoming packets until the connection closes, and returns the reason.
func (s *session) read(c *forwarder) error {
	defer close(s.ended)
	for {
		pk, err := s.reader.ReadPacket()
		if err != nil {
			return err
		}
		switch pk := pk.(type) {
		case *packets.Publish:
			err = c.handlePublish(s, pk)
		case *packets.Puback:
			c.inbound.handleAck(pk.PacketID, ackError(pk.Code, &pk.Properties), false)
		case *packets.Pubrec:
			c.inbound.handleAck(pk.PacketID, ackError(pk.Code, &pk.Properties), true)
		case *packets.Pubcomp:
			c.inbound.handlePubcomp(pk.PacketID)
		case *packets.Pingresp:
			c.inbound.handlePingresp(s)
		case *packets.Disconnect:
			err = fmt.Errorf("the broker closed the connection: %w %s", pk.Code, pk.Properties.ReasonString)
		}
		if err != nil {
			return err
		}
	}
}

// write writes what is queued until the connection is closed.
func (s *session) write() {
	var b []byte
	for range s.wake {
		s.mu.Lock()
		b, s.out = s.out, b[:0]
		s.mu.Unlock()
		if len(b) == 0 {
			continue
		}
		if _, err := s.conn.Write(b); err != nil {
			_ = s.conn.Close() // also stops the reader
		}
		if cap(b) > 1<<20 {
			b = nil
		}
	}
}

// queue lets f append to the write buffer, and returns the buffer's size.
func (s *session) queue(f func([]byte) []byte) (waiting int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return 0
	}
	s.out = f(s.out)
	wakeup.Signal(s.wake)
	return len(s.out)
}

// acknowledge removes a message from the queue, with the target's Reason Code if the message was rejected.
func (s *session) acknowledge(u *inflight, err error) {
	code := packets.CodeOf(err)
	if err != nil && !code.Failed() { // such as that of a normal DISCONNECT
		code = packets.ErrUnspecified
	}
	if u.expired { // see mqtt.CollectorOptions.ToBroker
		code = packets.CodeNoMatchingSubscribers
	}
	if u.id == 0 {
		s.deferrals.queue.Complete(u.retry.Position, code)
		return
	}
	s.oldest.end(u.seq)
	s.queue(func(b []byte) []byte { return packets.AppendAck(b, packets.TypePuback, packets.V5, u.id, code) })
}

// release sends a PUBREL.
func (s *session) release(id uint16) {
	s.queue(func(b []byte) []byte {
		return packets.AppendAck(b, packets.TypePubrel, packets.V5, id, packets.CodeSuccess)
	})
}

// receiveMaximum returns the broker's limit on unacknowledged QoS 1 and 2 messages.
func (s *session) receiveMaximum() int {
	if n := s.connack.Properties.ReceiveMaximum; n > 0 {
		return int(n)
	}
	return 1<<16 - 1
}

// disconnect sends DISCONNECT.
func (s *session) disconnect() {
	s.queue(func(b []byte) []byte {
		b, _ = (&packets.Disconnect{}).Append(b, packets.V5) // encoding an empty DISCONNECT cannot fail
		return b
	})
}

// disconnectAndWait sends DISCONNECT and waits until the broker has read it and all earlier packets.
func (s *session) disconnectAndWait(ctx context.Context) {
	s.disconnect()
	select {
	case <-s.ended:
	case <-ctx.Done():
	}
}

func (s *session) isClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}

// close closes the connection and waits for the writer.
func (s *session) close() {
	s.mu.Lock()
	s.closed = true
	close(s.wake)
	s.mu.Unlock()
	_ = s.conn.Close() // the connection is discarded either way
	s.writer.Wait()
}

// ageTracker tracks the arrival time of the oldest unacknowledged message, which is also the oldest in the
// session. Sequence numbers are assigned in order and released in any order.
type ageTracker struct {
	mu    sync.Mutex
	first uint64
	since []time.Time // indexed by sequence number minus first; zero once acknowledged
}

// begin records a message's arrival time, and returns its sequence number.
func (o *ageTracker) begin(at time.Time) uint64 {
	if at.IsZero() {
		at = time.Now()
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.since = append(o.since, at)
	return o.first + uint64(len(o.since)) - 1
}

func (o *ageTracker) end(seq uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.since[seq-o.first] = time.Time{}
	n := 0
	for n < len(o.since) && o.since[n].IsZero() {
		n++
	}
	o.first, o.since = o.first+uint64(n), o.since[n:]
}

// span returns the sequence numbers of the oldest pending message and of the next message.
func (o *ageTracker) span() (first, next uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.first, o.first + uint64(len(o.since))
}

// at returns the oldest arrival time, or zero if no message is pending.
func (o *ageTracker) at() time.Time {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.since) == 0 {
		return time.Time{}
	}
	return o.since[0]
}
