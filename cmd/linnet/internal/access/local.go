package access

import (
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/listeners"
)

// LocalRequests returns a check for local requests, for users with loopback: true. It logs
// why such a user is refused.
func LocalRequests(log *slog.Logger) func(r *http.Request) bool {
	var lastWarning atomic.Int64 // Unix time of the last warning
	return func(r *http.Request) bool {
		why := listeners.Elsewhere(r)
		if why == "" {
			return true
		}
		const often = 60
		if now, last := time.Now().Unix(), lastWarning.Load(); now-last >= often && lastWarning.CompareAndSwap(last, now) {
			user, _, _ := r.BasicAuth()
			log.Warn("a user of the management api with loopback: true is refused",
				"user", user, "remote", r.RemoteAddr, "err", why, "cure", "a password of 8 characters or more without loopback: true, or admin.proxy_trusted")
		}
		return false
	}
}
