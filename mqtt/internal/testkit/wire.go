package testkit

import (
	"bytes"
	"net"
	"sync"
	"time"

	"github.com/linnetmq/linnet/test/faketime"
)

// Wire is the network between two members.
type Wire struct {
	mesh *Mesh

	mu     sync.Mutex
	delay  time.Duration
	isCut  bool
	silent bool // what is sent vanishes
	lossy  bool // something has vanished on this connection, so nothing more arrives
	ends   []net.Conn
	links  int // connections so far
}

func (w *Wire) set(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

// Slow delays everything in both directions.
func (w *Wire) Slow(d time.Duration) { w.set(func() { w.delay = d }) }

// Silence lets everything vanish, and nobody is told.
func (w *Wire) Silence() { w.set(func() { w.silent = true }) }

// Cut closes the connection; what is on its way is lost.
func (w *Wire) Cut() {
	w.set(func() {
		w.isCut = true
		for _, end := range w.ends {
			end.Close()
		}
	})
}

func (w *Wire) Restore() { w.set(func() { w.isCut, w.silent = false, false }) }

func (w *Wire) Connections() (n int) {
	w.set(func() { n = w.links })
	return n
}

// dial does what a program does.
func (w *Wire) dial(from, to string) {
	m := w.mesh
	for {
		select {
		case <-m.done:
			return
		case <-time.After(200 * time.Millisecond):
		}
		near, dialed, dialer := m.Pipe(from)
		far, accepted, acceptor := m.Pipe(to)
		open := false
		w.set(func() {
			if open = !w.isCut && dialer != nil && acceptor != nil; open {
				w.ends, w.lossy = []net.Conn{near, far}, false
				w.links++
			}
		})
		if open {
			m.Running.Go(func() { w.carry(near, far) })
			m.Running.Go(func() { w.carry(far, near) })
			m.Running.Go(func() { acceptor.Members().ServeAccepted(accepted, nil) })
			dialer.Members().ServeDialed(to, dialed)
		}
	}
}

func (w *Wire) carry(from, to net.Conn) {
	type part struct {
		due time.Time
		b   []byte
	}
	parts := make(chan part, 1<<12)
	w.mesh.Running.Go(func() {
		defer close(parts)
		buf := make([]byte, 64<<10)
		for {
			n, err := from.Read(buf)
			if err != nil {
				return
			}
			p := part{b: bytes.Clone(buf[:n])}
			w.set(func() { p.due = time.Now().Add(w.delay) })
			parts <- p
		}
	})
	lost := false
	for p := range parts {
		faketime.Wait(time.Until(p.due))
		w.set(func() { w.lossy = w.lossy || w.silent; lost = lost || w.lossy })
		if !lost {
			to.Write(p.b)
		}
	}
	if !lost {
		to.Close()
	}
}
