// Package tcpprogress asks the kernel whether a TCP connection is still carrying data, which tells a slow link from a
// dead one. A write returns once the kernel has buffered the bytes, and a slow link may then need minutes to send them.
//
// It works on Linux. On other systems, and for other connections, it never reports progress.
package tcpprogress

import (
	"net"
	"time"
)

// minBacklog is how many unacknowledged bytes show that the link is the bottleneck. The kernel of a hung peer
// acknowledges an occasional small packet at once, which must not count as progress.
const minBacklog = 4 << 10

// minDownload is how many received bytes count as progress. WebSocket pings stay below it.
const minDownload = 1 << 10

// sample is the state of a socket at one time.
type sample struct {
	backlog         int           // bytes that the peer has not acknowledged, whether or not they were sent
	acked, received uint64        // totals, in bytes
	idle            time.Duration // since the peer last accepted data
}

// Watch follows one connection. The zero value is ready to use. It is not safe for concurrent use.
type Watch struct{ last sample }

// Progress is what a connection has carried since the previous check.
type Progress struct {
	// Sending reports that the peer has accepted part of a backlog. Idle is then the time since it last did.
	Sending bool
	Idle    time.Duration
	// Receiving reports that data has arrived, even if TLS or compression cannot pass it on yet.
	Receiving bool
}

// Check returns the progress of the TCP connection under the layers of conn.
func (w *Watch) Check(conn net.Conn) Progress { return w.advance(read(conn)) }

func (w *Watch) advance(now sample) Progress {
	last := w.last
	w.last = now
	hadBacklog := max(now.backlog, last.backlog) >= minBacklog // the answer to its last bytes may still be in transit
	return Progress{Sending: hadBacklog && now.acked > last.acked, Idle: now.idle, Receiving: now.received >= last.received+minDownload}
}
