package loadgen

import "sync/atomic"

// flow limits the messages of one publisher that are in flight, so that no broker has to buffer more than the
// window. If every receiver gets every message, receivers report sequence numbers rather than counts. A lost
// message then does not shrink the window permanently.
type flow struct {
	window    int64 // 0: unbounded
	block     int64 // receivers report each time they have passed this many messages
	receivers int32
	passed    [16]atomic.Int32 // how many receivers passed the block, by block modulo 16
	arrived   atomic.Int64     // messages that are no longer in flight
	wake      chan struct{}    // capacity 1: one token wakes the publisher
}

func newFlow(window, receivers int) *flow {
	f := &flow{window: int64(window), block: max(1, int64(window)/4), receivers: int32(receivers)}
	f.wake = make(chan struct{}, 1)
	if window == 0 {
		f.block = 1 << 40 // an unbounded flow needs no reports
	}
	return f
}

// pass records that one receiver has advanced from message from to message number. It returns the new value
// of from.
func (f *flow) pass(from, number int64) int64 {
	for ; from+f.block <= number+1; from += f.block {
		passed := &f.passed[from/f.block%int64(len(f.passed))]
		if passed.Add(1) == f.receivers {
			passed.Store(0)
			f.arrived.Store(from + f.block)
			f.notify()
		}
	}
	return from
}

// add records n messages that arrived at any of the receivers.
func (f *flow) add(n int64) {
	f.arrived.Add(n)
	f.notify()
}

func (f *flow) notify() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// room returns how many more messages may be sent, given the number sent so far.
func (f *flow) room(sent int64) int64 {
	if f.window == 0 {
		return 1 << 30
	}
	return f.window - (sent - f.arrived.Load())
}
