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

type deferredPoller struct{ poller *Poller }

func newDeferredPoller(*Poller) *deferredPoller { return nil }

func (*deferredPoller) poll(*eventBuffer, time.Duration) []Event { return nil }

func (*deferredPoller) removeOwnEvents(events []Event) []Event { return events }

func (*deferredPoller) close() {}

// Wait returns at once.
func (*Poller) Wait(func(fd int32, generation uint32)) error { return nil }

// Close does nothing.
func (*Poller) Close() {}
