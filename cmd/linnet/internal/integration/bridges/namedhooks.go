package bridges

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

// namedHooks are the hooks of a list in the configuration, such as bridges, rules or webhooks. A reload
// changes those whose entry differs and leaves the others alone. They end with the server.
type namedHooks[C, O any, H changeable[O]] struct {
	server *mqtt.Server
	list   string // its key in the configuration
	create func(O) (H, error)

	isPaused func(C) bool // nil unless the hooks follow the pauses of bridges; see rulepause.go

	conflicts conflicts // of their MQTT targets
	online    sync.Map  // the *onlineState of each open MQTT target, by name
	upgraded  time.Time // see Set.DeliverBacklog
	newStore  newStore

	removals atomic.Int64 // how many hooks have been removed

	changing sync.Mutex // held while hooks are changed; taken before mu

	mu     sync.Mutex
	all    []*namedHook[C, H] // in the order of the configuration
	byName map[string]*namedHook[C, H]
}

// changeable is a hook that accepts new options while it runs.
type changeable[O any] interface{ Change(o O) error }

// namedHook is a hook and what it was built from.
type namedHook[C, H any] struct {
	hook   H
	name   string
	config C
	deps   any // its other inputs, such as file digests; nil after a failed change
}

// entry is the desired state of a hook in the next configuration.
type entry[C, O any] struct {
	name    string
	config  C
	deps    any
	options *O // nil: the hook is unchanged
}

// running returns the current hooks.
func (nh *namedHooks[C, O, H]) running() []*namedHook[C, H] {
	nh.mu.Lock()
	defer nh.mu.Unlock()
	return nh.all
}

// named returns the hook with a name, nil if there is none.
func (nh *namedHooks[C, O, H]) named(name string) *namedHook[C, H] {
	nh.mu.Lock()
	defer nh.mu.Unlock()
	return nh.byName[name]
}

// apply makes the hooks match next. One that cannot be changed keeps running as it is
// until the next reload tries again.
func (nh *namedHooks[C, O, H]) apply(next []entry[C, O]) error {
	defer nh.updatePauses()
	nh.changing.Lock()
	defer nh.changing.Unlock()
	var gone []any
	wanted := make(map[string]bool)
	for i := range next {
		wanted[next[i].name] = true
	}
	for _, h := range nh.running() {
		if !wanted[h.name] {
			gone = append(gone, h.hook)
		}
	}
	failures := []error{nh.server.RemoveHooks(gone...)}
	nh.removals.Add(int64(len(gone)))
	var all []*namedHook[C, H]
	byName := make(map[string]*namedHook[C, H])
	for i := range next {
		h, err := nh.applyEntry(&next[i])
		if err != nil {
			failures = append(failures, fmt.Errorf("%s[%d]: %w", nh.list, i, err))
		}
		if h != nil {
			all, byName[h.name] = append(all, h), h
		}
	}
	nh.mu.Lock()
	nh.all, nh.byName = all, byName
	nh.mu.Unlock()
	return errors.Join(failures...)
}

// applyEntry creates or updates the hook for an entry. It returns nil if the hook cannot be created.
func (nh *namedHooks[C, O, H]) applyEntry(e *entry[C, O]) (*namedHook[C, H], error) {
	old := nh.named(e.name)
	switch {
	case old == nil:
		hook, err := nh.create(*e.options)
		if err == nil {
			nh.pauseIfNeeded(hook, e.config)
			err = nh.server.AddHook(hook, nil)
		}
		if err != nil {
			return nil, err
		}
		return &namedHook[C, H]{hook, e.name, e.config, e.deps}, nil
	case e.options == nil:
		return old, nil
	}
	nh.pauseIfNeeded(old.hook, e.config)
	if err := old.hook.Change(*e.options); err != nil {
		return &namedHook[C, H]{old.hook, old.name, old.config, nil}, err
	}
	return &namedHook[C, H]{old.hook, e.name, e.config, e.deps}, nil
}
