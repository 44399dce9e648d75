package datagram

import (
	"context"
	"net"
	"sync"
)

// Forwarder replaces a UDP listener on a cluster node that is not the leader. It sends the datagrams of all
// peers through a single tunnel to the leader's Endpoint. The leader terminates the encryption, so it sees
// the peers' certificates and addresses.
type Forwarder struct{ *Endpoint }

// NewForwarder returns an unbound Forwarder.
func NewForwarder(id, address string) *Forwarder { return &Forwarder{NewEndpoint(id, address, nil)} }

// Protocol returns "udp".
func (*Forwarder) Protocol() string { return "udp" }

// Serve calls proxy with a new tunnel whenever a datagram arrives and no tunnel is open.
func (f *Forwarder) Serve(proxy func(net.Conn) error) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	return f.Endpoint.Serve(func(socket Conn) error {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		wg.Go(func() { forward(ctx, socket, proxy, &wg) })
		<-f.done
		return nil
	})
}

// Close closes the tunnel, and returns when the address is free for a listener.
func (f *Forwarder) Close(ctx context.Context) error {
	err := f.Endpoint.Close(ctx)
	f.bound.Wait()
	return err
}

// forward sends what the socket receives into a tunnel until the socket is closed.
func forward(ctx context.Context, socket Conn, proxy func(net.Conn) error, wg *sync.WaitGroup) {
	var t *tunnel
	buf := make([]byte, MaximumSize)
	for {
		n, from, err := socket.ReadFrom(buf)
		if err != nil {
			return
		}
		if t != nil {
			if _, err := t.WriteTo(buf[:n], from); err == nil {
				continue
			}
		}
		t = openTunnel(ctx, socket, proxy, wg)
		_, _ = t.WriteTo(buf[:n], from) // on failure, the peer retransmits
	}
}

// openTunnel returns a tunnel whose responses are sent on the socket, until the tunnel closes or ctx is done.
func openTunnel(ctx context.Context, socket Conn, proxy func(net.Conn) error, wg *sync.WaitGroup) *tunnel {
	near, far := net.Pipe()
	t := newTunnel(near)
	wg.Go(func() { _ = proxy(far) }) // it logs its own errors
	wg.Go(func() {
		defer near.Close()
		defer context.AfterFunc(ctx, func() { near.Close() })()
		buf := make([]byte, MaximumSize)
		for {
			n, to, err := t.ReadFrom(buf)
			if err != nil {
				return
			}
			_, _ = socket.WriteTo(buf[:n], to) // fails only while the socket is being closed
		}
	})
	_ = t.writeFields([]byte(socket.Name())) // on failure, the next write fails too
	return t
}
