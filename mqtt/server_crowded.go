package mqtt

import "github.com/linnetmq/linnet/packets"

// Crowded returns why the server refuses new clients for lack of room, with the Reason Code that
// they get; nil if it does not.
func (s *Server) Crowded() error {
	if s.memoryTight.Load() {
		return protocolErrorf(packets.ErrQuotaExceeded, "the server is short of memory")
	}
	if limit, full := s.atClientLimit(); full {
		return protocolErrorf(packets.ErrServerBusy, "all %d connections are taken", limit)
	}
	return nil
}
