// Package bare provides TCP connections that can be reduced to a bare file descriptor, without the net.Conn
// and the entry in Go's poller. Those cost more memory than everything else a broker holds for an idle
// client. On systems other than Linux the functions return their arguments unchanged.
package bare
