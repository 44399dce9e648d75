//go:build !linux

package mqtt

// hostMemory returns 0, since the standard library cannot report the size of the memory on this system.
func hostMemory() int64 { return 0 }
