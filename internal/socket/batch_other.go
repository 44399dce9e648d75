//go:build !linux

package socket

// Batch is a stub on this system, which has no system call that writes to several sockets.
type Batch struct{}

// Add reports false.
func (*Batch) Add(Transport, []byte) bool { return false }

// Write has nothing to write.
func (*Batch) Write(func(i int, b []byte, n int, err error)) {}
