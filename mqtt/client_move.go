package mqtt

// watchAddressChanges has a client checked again whenever its connection has another IP address, as one of
// QUIC may. Such a connection reports its first address until its reader has called this and reads
// on, so what was counted for that address on arrival is given back for the same.
func (c *Client) watchAddressChanges() {
	conn, moves := c.conn.(interface{ OnMove(moved func()) })
	if !moves {
		return
	}
	conn.OnMove(func() {
		c.server.spawn(func() {
			c.server.log.Debug("client has another address", "client_id", c.clientID, "remote", c.RemoteAddr())
			c.server.recheck(c)
		})
	})
}
