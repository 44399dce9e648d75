package auth

import (
	"sync/atomic"

	"github.com/linnetmq/linnet/internal/accessext"
	"github.com/linnetmq/linnet/mqtt"
)

// versions links the hooks that replace each other when the configuration changes. It is also the key of a client's
// identity, which therefore outlives each of them.
type versions struct{ active atomic.Pointer[Hook] }

// generationsPerHook keeps the cached decisions of a hook from ever being valid for its successor.
const generationsPerHook = 1 << 32

type (
	hookReloader = accessext.AuthReloader[Options, *Hook, *mqtt.Server]
	reloadHolder = accessext.Holder[hookReloader]
)

// reloader implements accessext.AuthReloader.
type reloader struct{ h *Hook }

func (r reloader) Successor(o Options) (*Hook, error) {
	next := &Hook{fromNew: true, versions: r.h.versions}
	next.generation.Store(r.h.generation.Load() + generationsPerHook)
	return next, next.configure(&o)
}

func (r reloader) Activate(s *mqtt.Server) {
	r.h.versions.active.Swap(r.h).stopWatching()
	r.h.server.Store(s)
	r.h.warnOfRules()
	r.h.watch()
}

func (r reloader) Retire() {
	r.h.stopWatching()
	r.h.retired.Store(true)
}

func (r reloader) DropDecisions() { r.h.generation.Add(1) }

// inEffect returns the hook that decides for a delivery check that h has created.
func (h *Hook) inEffect() *Hook {
	if h.retired.Load() {
		return h.versions.active.Load()
	}
	return h
}
