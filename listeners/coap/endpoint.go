package coap

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/datagram"
)

var errCrowded = errors.New("too many devices are not logged in yet")

// inboxSize is how many datagrams may wait for a device's goroutine; further ones are lost.
const inboxSize = 64

// endpoint gives each datagram of a socket to the goroutine of the device that has sent it.
type endpoint struct {
	*Listener
	datagrams    datagram.Conn
	establish    func(net.Conn) error
	payloadLimit int            // of this package or of the server, whichever is lower
	running      sync.WaitGroup // a goroutine for each link

	mu       sync.Mutex
	stopped  bool
	links    map[datagram.Path]*link
	greeting map[datagram.Path]*link // in a handshake of DTLS, which may replace one of links
}

// link is the way to and from one port of a device.
type link struct {
	path   datagram.Path
	inbox  chan []byte
	end    context.CancelFunc
	arrive func() // it no longer counts as arriving
}

func newEndpoint(l *Listener, datagrams datagram.Conn, establish func(net.Conn) error) *endpoint {
	limit := min(largestPayload, cmp.Or(l.server.Options().Capabilities.MaximumPayloadSize, largestPayload))
	return &endpoint{
		Listener: l, datagrams: datagrams, establish: establish, payloadLimit: int(limit),
		links: map[datagram.Path]*link{}, greeting: map[datagram.Path]*link{},
	}
}

// serve returns when reading fails, or the listener is closed and its devices are gone.
func (e *endpoint) serve() error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var reader sync.WaitGroup
	var err error
	reader.Go(func() {
		defer cancel()
		err = e.read(ctx)
	})
	select {
	case <-ctx.Done():
	case <-e.door.Done():
	}
	e.stop()
	e.running.Wait()
	broken := ctx.Err() != nil
	_ = e.datagrams.SetReadDeadline(time.Now()) // else it is closed, and the reader has ended
	if reader.Wait(); broken {
		return err
	}
	return nil
}

func (e *endpoint) stop() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.stopped = true
	for _, l := range e.greeting {
		l.end()
	}
}

func (e *endpoint) read(ctx context.Context) error {
	buf := make([]byte, datagram.Largest)
	for {
		n, from, err := e.datagrams.ReadFrom(buf)
		if err != nil {
			return err
		}
		switch path := datagram.PathOf(from); {
		case n > largestDatagram && e.secure():
			e.dropOversized(path, n)
		case n >= headerBytes: // the beginning is enough to refuse a plain one that is too large
			e.deliver(ctx, path, bytes.Clone(buf[:min(n, largestDatagram+1)]))
		}
	}
}

// dropOversized logs a DTLS datagram that is too large, if it is from a known device. It cannot be answered:
// the answer needs the request's token, which is encrypted, and package dtls reads into a fixed buffer of
// 8,192 bytes (inboundBufferSize). Anybody could have sent it, so the device's session continues.
func (e *endpoint) dropOversized(path datagram.Path, size int) {
	e.mu.Lock()
	known := e.links[path] != nil || e.greeting[path] != nil
	e.mu.Unlock()
	if known && e.door.MayWarn() {
		e.door.Log().Warn("dropped a DTLS datagram that is too large: the device must use block-wise transfer",
			"remote", path.String(), "size", size, "limit", largestDatagram)
	}
}

func (e *endpoint) deliver(ctx context.Context, path datagram.Path, b []byte) {
	e.mu.Lock()
	defer e.mu.Unlock()
	l := e.links[path]
	switch greeting := e.greeting[path]; {
	case !e.secure():
		if l == nil && isRequest(b) {
			l = e.openLocked(ctx, path, e.links)
		}
	case greeting != nil && (l == nil || isHandshake(b)):
		l = greeting
	case isHello(b): // also of a device that has restarted, and has the same port (RFC 6347, 4.2.8)
		l = e.openLocked(ctx, path, e.greeting)
	case greeting != nil: // the device may finish its handshake before we do; only one link can decrypt this
		greeting.offer(b)
	}
	if l != nil {
		l.offer(b)
	}
}

// offer gives a link a datagram, which is lost if the inbox is full.
func (l *link) offer(b []byte) {
	select {
	case l.inbox <- b:
	default:
	}
}

// openLocked starts the goroutine of a new link, if there is room.
func (e *endpoint) openLocked(ctx context.Context, path datagram.Path, among map[datagram.Path]*link) *link {
	if e.stopped {
		return nil
	}
	from := path.Remote.Addr()
	if !e.arriving.Enter(from, 1) {
		e.arriving.Leave(from, 1)
		e.door.Refuse(path, errCrowded)
		return nil
	}
	l := &link{path: path, inbox: make(chan []byte, inboxSize), arrive: sync.OnceFunc(func() { e.arriving.Leave(from, 1) })}
	ctx, l.end = context.WithCancel(ctx)
	among[path] = l
	e.running.Go(func() {
		defer e.remove(l)
		if e.secure() {
			e.serveDTLS(ctx, l)
			return
		}
		newDevice(e, l, l.inbox, func(b []byte) { _, _ = e.datagrams.WriteTo(b, path) }).run(ctx) // the reader finds what is broken
	})
	return l
}

// greeted makes a link the one of its port when its handshake is done.
func (e *endpoint) greeted(l *link) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if old := e.links[l.path]; old != nil {
		old.end()
	}
	delete(e.greeting, l.path)
	e.links[l.path] = l
}

// removeIdle removes a link unless a datagram waits for it. The next one gets a new link.
func (e *endpoint) removeIdle(l *link) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(l.inbox) > 0 {
		return false
	}
	e.removeLocked(l)
	return true
}

func (e *endpoint) remove(l *link) {
	l.end()
	l.arrive()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.removeLocked(l)
}

func (e *endpoint) removeLocked(l *link) {
	if e.links[l.path] == l {
		delete(e.links, l.path)
	}
	if e.greeting[l.path] == l {
		delete(e.greeting, l.path)
	}
}
