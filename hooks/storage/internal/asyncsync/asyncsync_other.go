//go:build !linux

package asyncsync

// Data reports false: it is not supported here.
func Data(uintptr) (done bool, err error) { return false, nil }
