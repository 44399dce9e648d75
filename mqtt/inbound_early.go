package mqtt

import (
	"runtime/debug"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/packets"
)

// preConnectLimit is the total input that connections without a session may hold: a CONNECT that is
// not complete, or one whose password is being verified and what came behind it. If Go has a
// memory limit, it is at most a sixteenth of that. What fits a small buffer does not count: each
// connection may have one.
func preConnectLimit(largest uint32) int {
	const most = 32 << 20
	limit := debug.SetMemoryLimit(-1) // changes nothing
	return max(int(min(limit/16, most)), 4*int(largest))
}

var (
	errTooManyConnecting = protocolErrorf(packets.ErrQuotaExceeded, "its address has too many connections without a CONNECT that was accepted")
	errPreConnectLimit   = protocolErrorf(packets.ErrServerBusy, "too many connections have a large, incomplete CONNECT pending")
)

// reservePreConnect counts what a connection without a session holds now.
func (in *inbound) reservePreConnect(bytes int) error {
	more := bytes - in.preConnectBytes
	if bytes <= buffer.Small || more <= 0 {
		return nil
	}
	in.preConnectBytes = bytes
	if !in.server.preConnectBytes.Enter(in.client.RemoteIP(), more) {
		return errPreConnectLimit
	}
	return nil
}

// releasePreConnect undoes reservePreConnect.
func (in *inbound) releasePreConnect() {
	if in.preConnectBytes > 0 {
		in.server.preConnectBytes.Leave(in.client.RemoteIP(), in.preConnectBytes)
		in.preConnectBytes = 0
	}
}
