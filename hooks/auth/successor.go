package auth

import (
	"sync/atomic"

	"github.com/linnetmq/linnet/mqtt"
)

// versions links the hooks that replace each other when the configuration changes. It is also the key of a client's
// identity, which therefore outlives each of them.
type versions struct{ active atomic.Pointer[Hook] }

// generationsPerHook keeps the cached decisions of a hook from ever being valid for its successor.
const generationsPerHook = 1 << 32

// Successor returns a hook that shares what this one has recorded about clients. The caller attaches, observes
// and stops its sources, since they may belong to both hooks.
func (h *Hook) Successor(o Options) (*Hook, error) {
	next := &Hook{fromNew: true, versions: h.versions}
	next.generation.Store(h.generation.Load() + generationsPerHook)
	return next, next.configure(&o)
}

// Activate makes a successor the hook that watches the files and rechecks the server's clients.
func (h *Hook) Activate(s *mqtt.Server) {
	h.versions.active.Swap(h).stopWatching()
	h.server.Store(s)
	h.warnOfRules()
	h.watch()
}

// Retire leaves the remaining delivery checks, which belong to offline sessions, to the active hook.
func (h *Hook) Retire() {
	h.stopWatching()
	h.retired.Store(true)
}

// DropDecisions is Changed for a caller that rechecks the clients itself.
func (h *Hook) DropDecisions() { h.generation.Add(1) }

// inEffect returns the hook that decides for a delivery check that h has created.
func (h *Hook) inEffect() *Hook {
	if h.retired.Load() {
		return h.versions.active.Load()
	}
	return h
}
