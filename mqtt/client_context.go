package mqtt

import "context"

// contextKey is the key of a client's *clientContext among its values: few clients have one.
type contextKey struct{}

type clientContext struct {
	context.Context
	cancel context.CancelCauseFunc
}

// Context returns a context for work that a hook does on the client's behalf, such as a database
// query in OnLogin. It is canceled when the connection ends, including by Options.ConnectTimeout
// or a shutdown; [context.Cause] says why. A client's hangup is noticed only when the hook has
// returned and all that the client sent is handled.
//
// OnDisconnect and the hooks of a Will Message run after the connection ends and need
// another context. The context of a client without a connection is never canceled.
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

// cancelContextLocked cancels the client's context, if it has one and nothing more is read
// from its connection. c.mu is held.
func (c *Client) cancelContextLocked() {
	if own, ok := c.Value(contextKey{}).(*clientContext); ok && c.ending != nil && !c.peerClosed {
		own.cancel(c.ending)
	}
}
