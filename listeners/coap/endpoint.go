package coap

import (
	"bytes"
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/datagram"
)

// Each datagram passes through three layers:
//
//   - The endpoint (this file) reads the socket and dispatches by source address and port to a link. Each
//     link has one goroutine, which first performs the DTLS handshake if configured (dtls.go).
//   - The device (device.go) is the message layer on that goroutine: deduplication, retransmission, and
//     address validation against amplification attacks (proof.go).
//   - Requests (request.go, methods.go) run on a session (session.go), which is an ordinary MQTT client
//     connected to the server through a pipe, one for each login.
//
// Observe maps to a subscription (observe.go, subscription.go). Its notifications are queued (backlog.go) and
// sent one at a time. Block-wise uploads are assembled in upload.go, and downloads are served in methods.go.

var errTooManyPending = errors.New("too many unauthenticated devices")

// inboxSize is how many datagrams may wait for a device's goroutine; further ones are lost.
const inboxSize = 64

// endpoint dispatches each datagram from a socket to the goroutine of the device that sent it.
type endpoint struct {
	*Listener
	datagrams datagram.Conn
	establish func(net.Conn) error
	running   sync.WaitGroup // a goroutine for each link

	mu          sync.Mutex
	stopped     bool
	links       map[datagram.Path]*link
	handshaking map[datagram.Path]*link // links in a DTLS handshake; each may replace an entry of links
}

// link is the datagram path to one address and port of a device.
type link struct {
	path         datagram.Path
	inbox        chan []byte
	cancel       context.CancelFunc
	markLoggedIn func() // releases the link's slot among the unauthenticated devices
}

func newEndpoint(l *Listener, datagrams datagram.Conn, establish func(net.Conn) error) *endpoint {
	return &endpoint{
		Listener: l, datagrams: datagrams, establish: establish,
		links: map[datagram.Path]*link{}, handshaking: map[datagram.Path]*link{},
	}
}

// payloadLimit returns the limit of this package or the server's current one, whichever is lower. overhead is the size
// of the PUBLISH without its payload.
func (e *endpoint) payloadLimit(overhead int) int {
	return min(maxPayload, e.server.DryRun().MaximumPayload(e.ID(), overhead))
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
	case <-e.socket.Done():
	}
	e.stop()
	e.running.Wait()
	broken := ctx.Err() != nil
	_ = e.datagrams.SetReadDeadline(time.Now()) // on error the socket is closed, which also stops the reader
	if reader.Wait(); broken {
		return err
	}
	return nil
}

func (e *endpoint) stop() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.stopped = true
	for _, l := range e.handshaking {
		l.cancel()
	}
}

func (e *endpoint) read(ctx context.Context) error {
	buf := make([]byte, datagram.MaximumSize)
	for {
		n, from, err := e.datagrams.ReadFrom(buf)
		if err != nil {
			return err
		}
		switch path := datagram.PathOf(from); {
		case n > maxDatagram && e.secure():
			e.dropOversized(path, n)
		case n >= headerBytes: // a prefix is enough to reject an oversized plain datagram
			e.deliver(ctx, path, bytes.Clone(buf[:min(n, maxDatagram+1)]))
		}
	}
}

// dropOversized logs a DTLS datagram that is too large, if it is from a known device. It cannot be answered:
// the answer needs the request's token, which is encrypted, and package dtls reads into a fixed buffer of
// 8,192 bytes (inboundBufferSize). Anybody could have sent it, so the device's session continues.
func (e *endpoint) dropOversized(path datagram.Path, size int) {
	e.mu.Lock()
	known := e.links[path] != nil || e.handshaking[path] != nil
	e.mu.Unlock()
	if known && e.socket.MayWarn() {
		e.socket.Log().Warn("oversized DTLS datagram dropped; the device must use block-wise transfer",
			"remote", path.String(), "size", size, "limit", maxDatagram)
	}
}

func (e *endpoint) deliver(ctx context.Context, path datagram.Path, b []byte) {
	e.mu.Lock()
	defer e.mu.Unlock()
	l := e.links[path]
	switch handshaking := e.handshaking[path]; {
	case !e.secure():
		if l == nil && isRequest(b) {
			l = e.openLocked(ctx, path, e.links)
		}
	case handshaking != nil && (l == nil || isHandshake(b)):
		l = handshaking
	case isHello(b): // also from a device that restarted on the same port (RFC 6347, 4.2.8)
		l = e.openLocked(ctx, path, e.handshaking)
	case handshaking != nil: // the device may finish its handshake before we do; only one link can decrypt this
		handshaking.offer(b)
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
	if !e.unauthenticated.Enter(from, 1) {
		e.unauthenticated.Leave(from, 1)
		e.socket.Refuse(path, errTooManyPending)
		return nil
	}
	l := &link{path: path, inbox: make(chan []byte, inboxSize), markLoggedIn: sync.OnceFunc(func() { e.unauthenticated.Leave(from, 1) })}
	ctx, l.cancel = context.WithCancel(ctx)
	among[path] = l
	e.running.Go(func() {
		defer e.remove(l)
		if e.secure() {
			e.serveDTLS(ctx, l)
			return
		}
		newDevice(e, l, l.inbox, func(b []byte) { _, _ = e.datagrams.WriteTo(b, path) }).run(ctx) // the reader reports a broken socket
	})
	return l
}

// handshakeDone makes l the active link for its path, and cancels the previous one.
func (e *endpoint) handshakeDone(l *link) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if old := e.links[l.path]; old != nil {
		old.cancel()
	}
	delete(e.handshaking, l.path)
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
	l.cancel()
	l.markLoggedIn()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.removeLocked(l)
}

func (e *endpoint) removeLocked(l *link) {
	if e.links[l.path] == l {
		delete(e.links, l.path)
	}
	if e.handshaking[l.path] == l {
		delete(e.handshaking, l.path)
	}
}
