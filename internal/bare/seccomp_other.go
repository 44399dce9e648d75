//go:build !linux || !(amd64 || arm64)

package bare

// CheckRing returns nil, because io_uring is never used on this system.
func CheckRing() error { return nil }
