package loadgen

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"

	"github.com/linnetmq/linnet/internal/bare"
)

// publisherGroup drives many publishers from one goroutine. It polls all of them together, and writes to many
// with one system call. With a goroutine per publisher that waits for every acknowledgement, the load
// generator would use as much CPU as the broker.
type publisherGroup struct {
	b       *bench
	poller  int
	members []*member
	reads   []bare.Transfer
	sends   []bare.Transfer // the corresponding writes
	to      []*member
	busy    int // members that have not finished
}

// member is one publisher in a publisherGroup.
type member struct {
	*publisher
	socket *socket
	fd     int
	read   *readBuffer
	out    []byte // to be written
	done   bool
}

// publishTogether runs the publishers as a publisherGroup. It returns false if they need their own
// goroutines, because a publisher that sends more than its socket accepts at once would stall the others.
func (b *bench) publishTogether() bool {
	if b.cfg.QoS == 0 || b.cfg.Inflight*b.cfg.Size > nonBlockingBytes {
		return false
	}
	g := &publisherGroup{b: b}
	for _, p := range b.publishers {
		p.conn.net = withRawSocket(p.conn.net)
		s, ok := p.conn.net.(*socket)
		if !ok || s.own() != nil {
			return false
		}
		g.members = append(g.members, &member{publisher: p, socket: s, read: newReadBuffer(p.conn, p, b.now)})
	}
	if err := g.run(); err != nil {
		b.fail(err)
	}
	return true
}

// run publishes until everything is acknowledged, or nothing arrives for
// IdleTimeout.
func (g *publisherGroup) run() (err error) {
	if g.poller, err = syscall.EpollCreate1(syscall.EPOLL_CLOEXEC); err != nil {
		return os.NewSyscallError("epoll_create1", err)
	}
	defer func() { err = errors.Join(err, syscall.Close(g.poller)) }()
	defer g.release()
	for i, m := range g.members {
		if err := g.add(int32(i), m); err != nil {
			return err
		}
	}
	events := make([]syscall.EpollEvent, len(g.members))
	heard := g.b.now()
	for g.busy > 0 && !g.b.hasFailed() {
		if err := g.write(); err != nil {
			return err
		}
		n, err := syscall.EpollWait(g.poller, events, 100)
		now := g.b.now()
		switch {
		case errors.Is(err, syscall.EINTR):
		case err != nil:
			return os.NewSyscallError("epoll_wait", err)
		case n > 0:
			heard = now
		case time.Duration(now-heard) > g.b.cfg.IdleTimeout:
			return nil
		}
		if err := g.read(events[:max(n, 0)]); err != nil {
			return err
		}
	}
	return nil
}

// add adds a publisher and sends its first messages.
func (g *publisherGroup) add(i int32, m *member) (err error) {
	if m.fd, err = m.socket.Hold(); err != nil {
		return err
	}
	m.conn.gather = &m.out
	g.busy++
	event := syscall.EpollEvent{Events: syscall.EPOLLIN, Fd: i}
	if err := syscall.EpollCtl(g.poller, syscall.EPOLL_CTL_ADD, m.fd, &event); err != nil {
		return os.NewSyscallError("epoll_ctl", err)
	}
	m.began.Store(g.b.now())
	_, err = m.advance()
	g.update(m)
	return err
}

// release returns every connection to its own reader goroutine.
func (g *publisherGroup) release() {
	for _, m := range g.members {
		m.sending.Lock()
		m.finished = true // late acknowledgements must not trigger more messages
		m.sending.Unlock()
		if m.conn.gather != nil {
			m.conn.gather = nil
			m.socket.Release()
		}
		g.b.serve(m.conn, m.publisher)
	}
}

// read reads from the connections that have input.
func (g *publisherGroup) read(events []syscall.EpollEvent) error {
	g.reads = g.reads[:0]
	for _, e := range events {
		m := g.members[e.Fd]
		g.reads = append(g.reads, bare.Transfer{FD: m.fd, B: m.read.space()})
	}
	bare.ReceiveAll(g.reads)
	for i, e := range events {
		if err := g.handleInput(g.members[e.Fd], &g.reads[i]); err != nil {
			return err
		}
	}
	return nil
}

func (g *publisherGroup) handleInput(m *member, t *bare.Transfer) error {
	err := t.Err
	switch {
	case errors.Is(err, syscall.EAGAIN) || errors.Is(err, syscall.EINTR):
		return nil
	case err == nil && t.N == 0:
		err = io.EOF
	}
	if err != nil {
		return fmt.Errorf("client %s: connection closed: %w", m.conn.clientID, err)
	}
	if err := m.read.consume(t.N); err != nil {
		return fmt.Errorf("client %s: %w", m.conn.clientID, err)
	}
	g.update(m)
	return nil
}

// update schedules a publisher's pending write, and checks whether it has finished.
func (g *publisherGroup) update(m *member) {
	if len(m.out) > 0 {
		g.sends = append(g.sends, bare.Transfer{FD: m.fd, B: m.out})
		g.to = append(g.to, m)
	}
	if sent := m.sent.Load(); !m.done && sent >= m.limit.Load() && m.acked.Load() == sent {
		m.done = true
		g.busy--
	}
}

// write writes for every member that has data.
func (g *publisherGroup) write() error {
	bare.SendAll(g.sends)
	for i, m := range g.to {
		s := &g.sends[i]
		if s.Err != nil && !errors.Is(s.Err, syscall.EAGAIN) && !errors.Is(s.Err, syscall.EINTR) {
			return fmt.Errorf("client %s: %w", m.conn.clientID, s.Err)
		}
		if s.N < len(m.out) {
			if _, err := m.socket.Write(m.out[s.N:]); err != nil {
				return fmt.Errorf("client %s: %w", m.conn.clientID, err)
			}
		}
		m.out = m.out[:0]
	}
	clear(g.sends)
	g.sends, g.to = g.sends[:0], g.to[:0]
	return nil
}
