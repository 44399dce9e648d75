package mqtt

import (
	"runtime/debug"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/packets"
)

// preConnectLimit returns the total input that connections without a session may buffer: incomplete CONNECTs,
// and CONNECTs being authenticated along with the input behind them. If Go has a memory limit, the result is
// at most a sixteenth of it. Input that fits into a small buffer is not counted, since every connection may
// have one.
func preConnectLimit(largest uint32) int {
	const most = 32 << 20
	limit := debug.SetMemoryLimit(-1) // only reads the limit
	return max(int(min(limit/16, most)), 4*int(largest))
}

var (
	errTooManyConnecting = protocolErrorf(packets.ErrQuotaExceeded, "too many unauthenticated connections from this address")
	errPreConnectLimit   = protocolErrorf(packets.ErrServerBusy, "too many connections have a large, incomplete CONNECT pending")
)

// reservePreConnect charges the input that a connection without a session has buffered.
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
