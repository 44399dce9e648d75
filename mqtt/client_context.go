package mqtt

import "context"

// contextKey is the key of a client's *clientContext among its values. It is not a field because few clients
// need one.
type contextKey struct{}

type clientContext struct {
	context.Context
	cancel context.CancelCauseFunc
}

// Context returns a context for work that a hook does on the client's behalf, such as a database query in
// OnLogin. It is canceled when the connection ends, including by Options.ConnectTimeout or a shutdown;
// [context.Cause] returns the reason. A hangup by the client is detected only after the hook has returned and
// all of the client's input has been handled.
//
// OnDisconnect and the Will hooks run after the connection has ended, so they need another context. The
// context of a client without a connection is never canceled.
func (c *Client) Context() context.Context {
	if c.conn == nil {
		return context.Background()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	own, ok := c.Value(contextKey{}).(*clientContext)
	if !ok {
		own = new(clientContext)
		own.Context, own.cancel = context.WithCancelCause(context.Background())
		c.setValueLocked(contextKey{}, own)
		c.cancelContextLocked()
	}
	return own.Context
}

// cancelContextLocked cancels the client's context, if it has one and no more input will be read. c.mu is
// held.
func (c *Client) cancelContextLocked() {
	if own, ok := c.Value(contextKey{}).(*clientContext); ok && c.ending != nil && !c.peerClosed {
		own.cancel(c.ending)
	}
}
