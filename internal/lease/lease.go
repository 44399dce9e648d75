// Package lease keeps a cluster's former leader from writing to other systems. A leader may be suspended with messages
// in a target's buffers, and resume after its successor has delivered newer ones. So each target checks the lease as
// late as it can: before a write to its socket, a request, or a commit.
package lease

import (
	"context"
	"errors"
	"net"
)

// Check is mqtt.Options.Lease: it may block, and returns false once another node may lead. It is nil without a cluster.
type Check func() bool

// Holder is implemented by a bridge's link. A type that wraps a link must implement it too.
type Holder interface{ Lease() Check }

// Of returns the Check of a link, or nil.
func Of(link any) Check {
	if h, ok := link.(Holder); ok {
		return h.Lease()
	}
	return nil
}

// ErrEnded means that nothing was sent. The next leader has the message in its queue.
var ErrEnded = errors.New("this node is no longer the cluster leader")

// Err returns nil while the lease is held, and otherwise ErrEnded.
func (c Check) Err() error {
	if c == nil || c() {
		return nil
	}
	return ErrEnded
}

// Conn returns a connection that checks the lease before each write.
func (c Check) Conn(to net.Conn) net.Conn {
	if c == nil || to == nil {
		return to
	}
	return &conn{to, c}
}

// DialFunc is the type of net.Dialer.DialContext.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// Dial applies Conn to the connections of dial.
func (c Check) Dial(dial DialFunc) DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		to, err := dial(ctx, network, address)
		return c.Conn(to), err
	}
}

type conn struct {
	net.Conn
	check Check
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	if err := c.check.Err(); err != nil {
		return 0, &net.OpError{Op: "write", Net: "tcp", Addr: c.RemoteAddr(), Err: err}
	}
	return c.Conn.Write(p)
}

type contextKey struct{}

// NewContext returns a context that carries c.
func NewContext(ctx context.Context, c Check) context.Context {
	if c == nil {
		return ctx
	}
	return context.WithValue(ctx, contextKey{}, c)
}

// FromContext returns the Check of a context, or nil.
func FromContext(ctx context.Context) Check {
	c, _ := ctx.Value(contextKey{}).(Check)
	return c
}
