package edge

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"
	"unique"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/internal/loopback"
	"github.com/linnetmq/linnet/internal/resume"
	"github.com/linnetmq/linnet/internal/socket"
)

// Stream is a client's connection at the leader. It is a net.Conn and a socket.Stream.
type Stream struct {
	link   *Downlink
	out    sender
	shared unique.Handle[sharedInfo]

	// Owned by the link's reader.
	diverted       int8 // how many more frames go to the stream's goroutine
	watched        int8 // for how many more frames a slow one diverts the stream
	queued, active bool // it is in the idleQueue, and has had input since it was added

	keepMode resume.Mode // set before the broker gets the stream

	mu       sync.Mutex
	consumer socket.Consumer // nil until Attach, and after Close
	remote   string          // the client's address
	in       window
	inbox    []byte        // input that waits for the stream's goroutine
	end      error         // why no more input will arrive
	changed  chan struct{} // closed when a field changes that somebody waits for; nil if nobody waits
	rare     *rareState
	blocking bool // Serve waits for the next input
	closed   bool
	match    matchResult // the answer to MatchPassword

	handedOver bool
	request    *resume.Request // of a resumed stream, until the broker accepts it
}

// sharedInfo is the part of a connection's description that most clients have in common.
type sharedInfo struct {
	network               string // of the client's address
	local                 conninfo.Address
	elsewhere, serverName string
}

// rareState holds what most idle streams do not need.
type rareState struct {
	readDeadline, writeDeadline time.Time
	syncSent, syncDone          uint32
	certificateName             string
	movedTo                     string // a new address that is not reported until OnMove
	onMove                      func()
	refusal                     resume.Reason
}

func newStream(l *Downlink, id uint32) *Stream {
	l.clients.Add(1)
	return &Stream{link: l, out: sender{id: id, credit: initialWindow}}
}

// rareLocked returns s.rare, which it creates if necessary. s.mu is held.
func (s *Stream) rareLocked() *rareState {
	if s.rare == nil {
		s.rare = new(rareState)
	}
	return s.rare
}

// describe records the description of the client's connection, and returns the connection for the broker.
func (s *Stream) describe(info *conninfo.Info) (net.Conn, error) {
	if !loopback.End(info.Remote) {
		info.Elsewhere = "" // the address says so, and the text would differ for each client
	}
	s.shared = unique.Make(sharedInfo{info.Remote.Net, info.Local, info.Elsewhere, info.ServerName})
	s.mu.Lock()
	if s.remote = info.Remote.Text; info.CertificateName != "" {
		s.rareLocked().certificateName = info.CertificateName
	}
	s.mu.Unlock()
	if !info.TLS {
		return s, nil
	}
	chain, err := info.Certificates()
	s.link.shareIssuers(chain)
	return &secureStream{s, chain}, err
}

// Attach implements socket.Stream.
func (s *Stream) Attach(c socket.Consumer) {
	s.mu.Lock()
	ended := s.end != nil || s.closed
	if s.in.size = initialWindow; !s.closed {
		s.consumer = c
	}
	resumed := s.request != nil
	if resumed && !ended {
		s.injectConnectLocked()
	}
	s.mu.Unlock()
	if ended || resumed {
		c.Wake(nil, nil)
		return
	}
	s.link.w.sendNumber(&s.out, kindCredit, initialWindow)
}

// receive counts n bytes of new input. It returns the consumer, or nil if the input is to be discarded. ok is false
// if the edge had no credit for it.
func (s *Stream) receive(n int) (consumer socket.Consumer, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.consumer, s.in.receive(n)
}

// consumed counts input that has been handled, and grants the edge new credit from time to time.
func (s *Stream) consumed(n int) {
	s.mu.Lock()
	grant := s.in.consume(n, s.link.w.period.Load(), true)
	s.mu.Unlock()
	if grant > 0 {
		s.link.w.sendNumber(&s.out, kindCredit, grant)
	}
}

// push leaves input, or the reason why it has ended, to the stream's goroutine.
func (s *Stream) push(r socket.LinkReader, b []byte, end error) {
	s.mu.Lock()
	if len(b) > 0 && s.end == nil && !s.closed {
		s.inbox = append(buffer.Grow(s.inbox, len(b)), b...)
	}
	if s.end == nil {
		s.end = end
	}
	release(&s.changed)
	consumer := s.consumer
	s.mu.Unlock()
	if consumer != nil {
		consumer.Wake(r, b)
	}
}

// Park implements socket.Stream.
func (s *Stream) Park(parked func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unreadLocked() {
		return false
	}
	if r := s.rare; r != nil && r.readDeadline.IsZero() && r.writeDeadline.IsZero() && r.syncSent == 0 && r.certificateName == "" && r.movedTo == "" && r.onMove == nil {
		s.rare = nil
	}
	s.blocking = false
	parked()
	return true
}

var (
	_ conninfo.Secure           = (*secureStream)(nil)
	_ conninfo.CertificateNamer = (*Stream)(nil)
	_ conninfo.Locator          = (*Stream)(nil)
	_ conninfo.Migrator         = (*Stream)(nil)
	_ conninfo.HalfCloser       = (*Stream)(nil)
	_ conninfo.HangupReporter   = (*Stream)(nil)
	_ socket.Unparker           = (*Stream)(nil)
)

// Unpark implements socket.Stream.
func (s *Stream) Unpark() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.blocking = true
	return nil
}

// Unread implements socket.Transport. It knows only of input that has reached the leader; see Sync.
func (s *Stream) Unread() (more, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unreadLocked(), true
}

func (s *Stream) unreadLocked() bool { return len(s.inbox) > 0 || s.end != nil || s.closed }

// waitLocked waits until the stream has changed, one of the other channels is closed, or the deadline has passed.
// The deadline may be zero. s.mu is held, and is released meanwhile.
func (s *Stream) waitLocked(deadline time.Time, other, another <-chan struct{}) {
	changed := await(&s.changed)
	s.mu.Unlock()
	defer s.mu.Lock()
	var timeout <-chan time.Time
	if !deadline.IsZero() {
		timer := time.NewTimer(time.Until(deadline))
		defer timer.Stop()
		timeout = timer.C
	}
	select {
	case <-changed:
	case <-other:
	case <-another:
	case <-timeout:
	}
}

func expired(deadline time.Time) bool { return !deadline.IsZero() && !time.Now().Before(deadline) }

// deadlinesLocked returns the read and write deadlines. s.mu is held.
func (s *Stream) deadlinesLocked() (read, write time.Time) {
	if s.rare == nil {
		return read, write
	}
	return s.rare.readDeadline, s.rare.writeDeadline
}

// awaitInputLocked returns nil if the inbox is not empty. s.mu is held.
func (s *Stream) awaitInputLocked(wait bool) error {
	for {
		deadline, _ := s.deadlinesLocked()
		switch {
		case s.closed:
			return net.ErrClosed
		case expired(deadline):
			return os.ErrDeadlineExceeded
		case len(s.inbox) > 0:
			return nil
		case s.end != nil:
			return s.end
		case !wait:
			return socket.ErrWouldBlock
		}
		s.waitLocked(deadline, nil, nil)
	}
}

// Serve implements socket.Transport.
func (s *Stream) Serve(buf []byte, feed socket.Feeder) ([]byte, error) {
	for {
		s.mu.Lock()
		err := s.awaitInputLocked(s.blocking)
		b := s.inbox
		if err == nil {
			s.inbox, s.blocking = nil, false
		}
		s.mu.Unlock()
		if err != nil {
			return buffer.Shrink(buf), err
		}
		fresh := len(b)
		if len(buf) > 0 {
			buf = append(buffer.Grow(buf, fresh), b...)
			buffer.Release(b)
		} else {
			buffer.Release(buf)
			buf = b
		}
		s.consumed(fresh)
		if buf, err = feed(buf, fresh); err != nil {
			return buf, err
		}
	}
}

// Read implements net.Conn.
func (s *Stream) Read(p []byte) (n int, err error) {
	s.mu.Lock()
	if err = s.awaitInputLocked(true); err == nil {
		n = copy(p, s.inbox)
		if s.inbox = s.inbox[:copy(s.inbox, s.inbox[n:])]; len(s.inbox) == 0 {
			s.inbox = buffer.Shrink(s.inbox)
		}
	}
	s.mu.Unlock()
	s.consumed(n)
	return n, err
}

// TryWrite implements socket.Transport.
func (s *Stream) TryWrite(b []byte) (n int, all bool, err error) {
	n, _, ok := s.link.w.sendData(&s.out, b)
	if !ok {
		return 0, false, s.writeError()
	}
	return n, n == len(b), nil
}

// writeError returns the error for a write to a stream that is closed at either end. io.ErrClosedPipe makes the
// broker read on, so that it learns why the stream has ended.
func (s *Stream) writeError() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return net.ErrClosed
	}
	return io.ErrClosedPipe
}

// WriteAll implements socket.Transport.
func (s *Stream) WriteAll(b []byte) error {
	_, err := s.Write(b)
	return err
}

// Write implements net.Conn.
func (s *Stream) Write(b []byte) (written int, err error) {
	for {
		n, wait, ok := s.link.w.sendData(&s.out, b[written:])
		if !ok {
			return written, s.writeError()
		}
		if written += n; written == len(b) {
			return written, nil
		}
		if err := s.awaitCredit(wait); err != nil {
			return written, err
		}
	}
}

func (s *Stream) awaitCredit(wait <-chan struct{}) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, deadline := s.deadlinesLocked()
	switch {
	case s.closed:
		return net.ErrClosed
	case expired(deadline):
		return os.ErrDeadlineExceeded
	case s.end != nil && !errors.Is(s.end, io.EOF): // the client is gone, or must not delay its node's shutdown
		return io.ErrClosedPipe
	}
	s.waitLocked(deadline, wait, s.link.w.done)
	return nil
}

// Sync implements socket.Stream.
func (s *Stream) Sync(deadline time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.rareLocked()
	r.syncSent++
	asked := r.syncSent
	s.link.w.sendNumber(&s.out, kindSync, asked)
	for r.syncDone < asked && s.end == nil && !s.closed && !expired(deadline) {
		s.waitLocked(deadline, nil, nil)
	}
}

func (s *Stream) recordSync(done uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rareLocked().syncDone = done
	release(&s.changed)
}

// Close implements net.Conn. The edge still delivers what has been written.
func (s *Stream) Close() error { return s.closeWith(closeNow, "") }

// CloseWrite closes the stream, and has the edge close the client's connection gracefully.
func (s *Stream) CloseWrite() error { return s.closeWith(closeLinger, "") }

func (s *Stream) closeWith(mode closeMode, reason string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return net.ErrClosed
	}
	mode, reason = s.closeModeLocked(mode, reason)
	buffer.Release(s.inbox)
	s.closed, s.consumer, s.inbox = true, nil, nil
	if s.rare != nil {
		s.rare.onMove = nil
	}
	release(&s.changed)
	s.link.clients.Add(-1)
	s.link.w.send(&s.out, kindClose, append([]byte{byte(mode)}, reason[:min(len(reason), maxData)]...))
	return nil
}

// SetDeadline implements net.Conn.
func (s *Stream) SetDeadline(t time.Time) error {
	return errors.Join(s.SetReadDeadline(t), s.SetWriteDeadline(t))
}

// SetReadDeadline implements net.Conn.
func (s *Stream) SetReadDeadline(t time.Time) error {
	return s.setDeadline(t, func(r *rareState) *time.Time { return &r.readDeadline })
}

// SetWriteDeadline implements net.Conn.
func (s *Stream) SetWriteDeadline(t time.Time) error {
	return s.setDeadline(t, func(r *rareState) *time.Time { return &r.writeDeadline })
}

func (s *Stream) setDeadline(t time.Time, field func(*rareState) *time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return net.ErrClosed
	}
	if s.rare != nil || !t.IsZero() {
		*field(s.rareLocked()) = t
		release(&s.changed)
	}
	return nil
}

// LocalAddr returns the address at the edge to which the client has connected.
func (s *Stream) LocalAddr() net.Addr { return s.shared.Value().local.Addr() }

// RemoteAddr returns the client's address.
func (s *Stream) RemoteAddr() net.Addr {
	s.mu.Lock()
	defer s.mu.Unlock()
	return conninfo.Address{Net: s.shared.Value().network, Text: s.remote}.Addr()
}

// HungUp is for package hangup.
func (s *Stream) HungUp() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.end != nil || s.closed
}

// Elsewhere implements conninfo.Locator.
func (s *Stream) Elsewhere() string { return s.shared.Value().elsewhere }

// CertificateName implements conninfo.CertificateNamer.
func (s *Stream) CertificateName() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rare == nil {
		return ""
	}
	return s.rare.certificateName
}

// OnMove makes RemoteAddr follow a client that changes its address, as QUIC allows. Until then it stays what it was
// at the beginning. moved is called after each change, and must not block.
func (s *Stream) OnMove(moved func()) {
	if s.shared.Value().network != "udp" {
		return
	}
	s.mu.Lock()
	r := s.rareLocked()
	earlier := r.movedTo
	r.onMove = moved
	s.mu.Unlock()
	if earlier != "" {
		s.move("")
	}
}

// move records the client's new address, unless that is empty, and reports the latest one.
func (s *Stream) move(address string) {
	s.mu.Lock()
	r := s.rareLocked()
	if _, err := netip.ParseAddrPort(address); err == nil {
		r.movedTo = address
	}
	moved := r.onMove
	if moved != nil && r.movedTo != "" {
		s.remote = r.movedTo
	}
	s.mu.Unlock()
	if moved != nil {
		moved()
	}
}

// secureStream is the Stream of a client that uses TLS to the edge.
type secureStream struct {
	*Stream
	chain []*x509.Certificate
}

// ConnectionState returns what the edge has verified.
func (s *secureStream) ConnectionState() tls.ConnectionState {
	return conninfo.State(s.shared.Value().serverName, s.chain)
}

var _ socket.Stream = (*Stream)(nil)
