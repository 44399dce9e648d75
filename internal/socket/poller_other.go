//go:build !linux

package socket

import "time"

// Poller is a stub on this system: idle connections keep their goroutines.
type Poller struct{}

// NewPoller returns nil.
func NewPoller() (*Poller, error) { return nil, nil }

const oneEvent = 0

type eventBuffer struct{}

func (*Poller) arm(int32, uint32, uint32, bool) error { return nil }

func (*Poller) poll(*eventBuffer, bool) ([]Event, bool, error) { return nil, false, nil }

func (*Poller) sleep(time.Duration) {}

// Wait returns at once.
func (*Poller) Wait(func(fd int32, generation uint32)) error { return nil }

// Close does nothing.
func (*Poller) Close() {}
