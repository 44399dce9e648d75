package mqtt

// Detacher is implemented by a value passed to [Client.SetValue] that should be replaced or dropped when it
// outlives its connection. The server keeps a client's values for its delayed messages and exclusive
// subscriptions, and later presents them to hooks on a client without a connection.
type Detacher interface {
	// Detach returns what to keep in place of the value, or nil for nothing. The result must
	// not refer to the Client.
	Detach() any
}

// detachedValues returns the values that hooks need to recognize the client later, nil if there are none.
func (c *Client) detachedValues() *[]clientValue {
	list := c.values.Load()
	if list == nil {
		return nil
	}
	var kept []clientValue
	for _, v := range *list {
		switch v.key.(type) {
		case contextKey, remoteKey, tookOverKey, userDataKey, willRecordKey:
			continue
		}
		if d, ok := v.value.(Detacher); ok {
			v.value = d.Detach()
		}
		if v.value != nil {
			kept = append(kept, v)
		}
	}
	if kept == nil {
		return nil
	}
	return &kept
}

// impersonate gives a client without a connection the listener, address and detached values of an earlier
// connection.
func (c *Client) impersonate(listener string, remote Remote, values *[]clientValue) *Client {
	c.listener = listener
	c.values.Store(values)
	c.SetValue(remoteKey{}, remote)
	return c
}

// checkRevocation returns an error if a client without a connection has been banned or its user deleted.
func (set *hookSet) checkRevocation(c *Client) error {
	if c.inline {
		return nil
	}
	for _, hook := range set.revocationCheckers {
		if err := hook(c); err != nil {
			return err
		}
	}
	return nil
}
