package mqtt

import "github.com/linnetmq/linnet/packets"

// Crowded returns an error if the server is rejecting new clients for lack of capacity, with the Reason Code
// that they get. Otherwise it returns nil, even if the tenants that use the most memory are rejected.
func (s *Server) Crowded() error {
	if s.memory.overloadedFor(nil) {
		return errLowMemory
	}
	if limit, full := s.atClientLimit(); full {
		return protocolErrorf(packets.ErrServerBusy, "connection limit of %d reached", limit)
	}
	return nil
}
