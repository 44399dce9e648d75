package config

import "iter"

// onNewStack calls build on a stack without the caller's frames. Use it to build large tables of keys.
//
// Go's heap profiler never frees a call stack that it has sampled. The tables allocate in thousands of places and are
// reached in hundreds of ways, so otherwise nearly every sample is a new stack, and memory grows with each change of the
// configuration. Unlike a go statement, iter.Pull does not wait for the scheduler, and passes a panic to the caller.
func onNewStack[T any](build func() T) T {
	next, stop := iter.Pull(func(yield func(T) bool) { yield(build()) })
	defer stop()
	result, _ := next()
	return result
}
