package retry

import (
	"net/http"
	"strconv"
	"time"
)

// After returns the delay that an HTTP response header requests, at most limit, or 0 if it requests none.
// Retry-After is a number of seconds or a date (RFC 9110, 10.2.3).
func After(header http.Header, now time.Time, limit time.Duration) time.Duration {
	text := header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(text, 10, 31); err == nil {
		return min(time.Duration(seconds)*time.Second, limit)
	}
	at, err := http.ParseTime(text)
	if err != nil {
		return 0
	}
	return min(max(at.Sub(now), 0), limit)
}
