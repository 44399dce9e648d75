package mqtt

import (
	"fmt"
	"slices"
	"sync/atomic"
)

// OnlyFor restricts a hook to certain clients. The hook is not called for other clients and adds no cost for
// them. Events that are not about a client, such as OnStarted, are still delivered.
type OnlyFor interface {
	// OnlyFor is called at a client's first event after its CONNECT, and again after hooks are added or
	// removed. The result is cached in between. An offline session is represented by a client without an
	// address. OnlyFor is called from many goroutines, with locks held: it must return promptly, based on the
	// client's identity, and must not call the server.
	OnlyFor(c *Client) bool
}

// hooks returns the hooks that apply to the client.
func (c *Client) hooks() (set *hookSet) {
	if set = c.server.hooks.Load(); set.selective {
		set = c.selectHooks(set)
	}
	return
}

// selectHooks returns the subset of set that applies to the client.
func (c *Client) selectHooks(set *hookSet) *hookSet {
	if mine := c.hookCache.Load(); mine != nil && mine.generation == set.generation {
		return mine
	}
	return set.selectFor(c, &c.hookCache)
}

// hooks returns the hooks that apply to the session's client. s.mu is held.
func (s *session) hooks() (set *hookSet) {
	if set = s.server.hooks.Load(); set.selective {
		set = s.selectHooks(set)
	}
	return
}

func (s *session) selectHooks(set *hookSet) *hookSet {
	if s.client != nil {
		return s.client.selectHooks(set)
	}
	if mine := s.hookCache.Load(); mine != nil && mine.generation == set.generation {
		return mine
	}
	return set.selectFor(s.offlineClient(), &s.hookCache)
}

// selectFor calls OnlyFor on the hooks that implement it, and returns and caches the resulting subset.
func (set *hookSet) selectFor(c *Client, chosen *atomic.Pointer[hookSet]) *hookSet {
	found := make([]byte, 1+len(set.onlyFor))
	if c.isCollector {
		found[0] = 1
	}
	wanted := found[1:]
	for i, wants := range set.onlyFor {
		if wants(c) {
			wanted[i] = 1
		}
	}
	mine, known := set.subsets.Load(string(found))
	if !known {
		some := set
		if slices.Contains(wanted, 0) {
			some = set.without(func(chooser int) bool { return wanted[chooser] == 0 })
		}
		if c.isCollector {
			some = some.forCollectors()
		}
		mine, _ = set.subsets.LoadOrStore(string(found), some)
	}
	some, _ := mine.(*hookSet) // subsets holds nothing else
	chosen.Store(some)
	return some
}

// skipped is the key in subsets for the inline client's hooks minus one hook.
type skipped struct{ hook any }

// hooksWithout returns the hooks that apply to the server's inline client, except for the given one.
func (s *Server) hooksWithout(hook any) (*hookSet, error) {
	all := s.hooks.Load()
	if !canCompare(hook) || all.subsets == nil {
		return nil, errUnknownHook(hook)
	}
	rest, known := all.subsets.Load(skipped{hook})
	if !known {
		isIt := func(other any) bool { return other == hook }
		if !slices.ContainsFunc(all.hooks, isIt) {
			return nil, errUnknownHook(hook)
		}
		joined, err := newHookSet(slices.DeleteFunc(slices.Clone(s.inline.selectHooks(all).hooks), isIt))
		if err != nil {
			return nil, err
		}
		rest, _ = all.subsets.LoadOrStore(skipped{hook}, joined)
	}
	set, _ := rest.(*hookSet) // subsets holds nothing else
	return set, nil
}

func errUnknownHook(hook any) error {
	return fmt.Errorf("%w: %T; add the hook as a pointer and pass the same pointer here", ErrNoSuchHook, hook)
}

// without returns the set minus the OnlyFor hooks whose index in onlyFor is unwanted.
func (set *hookSet) without(unwanted func(chooser int) bool) *hookSet {
	chooser := -1
	hooks := slices.DeleteFunc(slices.Clone(set.hooks), func(hook any) bool {
		if _, chooses := hook.(OnlyFor); !chooses {
			return false
		}
		chooser++
		return unwanted(chooser)
	})
	some, err := newHookSet(hooks)
	if err != nil {
		return set // cannot happen: these hooks were added successfully before
	}
	some.generation = set.generation
	return some
}
