//go:build !linux

package socket

import "time"

// kernelTimer is not available on this system.
type kernelTimer struct{}

func newKernelTimer(Waiter) *kernelTimer { return nil }

func (*kernelTimer) set(time.Duration) {}
func (*kernelTimer) wait() bool        { return false }
func (*kernelTimer) close()            {}
