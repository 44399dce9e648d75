package mqtt

// DeliveryCheck returns the combined result of the OnDeliveryCheck hooks for the client and a filter: nil if
// the client may receive everything that the filter matches, otherwise a function that reports whether it may
// receive a topic. A hook that copies messages to other topics calls it from its own OnDeliveryCheck, so that
// the ACL for the originals also covers the copies. That hook is called again in the process, and must return
// nil for this filter.
func (c *Client) DeliveryCheck(filter string) func(topic string) bool {
	if check := c.hooks().hookDeliveryCheck(c, filter); check != nil {
		return *check
	}
	return nil
}
