// Package asyncsync syncs a file with Linux asynchronous I/O, without tying up one of the Go scheduler's
// processors (Ps). A blocking fdatasync holds its P until the runtime notices, and with GOMAXPROCS=1 nothing
// else runs meanwhile.
package asyncsync
