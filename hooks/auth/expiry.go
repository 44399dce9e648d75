package auth

import (
	"runtime"
	"time"
	"weak"

	"github.com/linnetmq/linnet/packets"
)

// closeOnExpiry closes a connection when the client's credentials expire, if they do. The Will is then
// published. The pending timer does not keep the client in memory.
func (h *Hook) closeOnExpiry(by Authenticator, r *Request) {
	x, ok := by.(Expirer)
	if !ok {
		return
	}
	expires := x.Expires(r)
	if expires.IsZero() {
		return
	}
	held := weak.Make(r.Client)
	timer := time.AfterFunc(time.Until(expires), func() {
		if cl, server := held.Value(), h.server.Load(); cl != nil && server != nil {
			_ = server.DisconnectClient(cl, packets.ErrMaximumConnectTime) // it may have disconnected already
		}
	})
	// Cleanups run outside any testing/synctest bubble, and stopping a bubble's timer from there is a fatal
	// error. Such a timer is discarded with its bubble anyway.
	if !inSynctestBubble() {
		runtime.AddCleanup(r.Client, func(timer *time.Timer) { timer.Stop() }, timer)
	}
}

// inSynctestBubble reports whether the caller runs on the fake clock of testing/synctest, the only clock
// without a monotonic reading.
func inSynctestBubble() bool {
	now := time.Now()
	return now == now.Round(0) //nolint:staticcheck,revive // unlike Equal, == compares the monotonic reading
}
