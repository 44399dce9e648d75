package mqtt

import "slices"

// hookGroup is the hooks that directly follow their owner. They are replaced together, so that no packet meets a
// mixture of old and new access checks.
type hookGroup struct {
	server *Server
	owner  any
	size   int // guarded by server.mu
}

func (s *Server) attachGroup(hook any) {
	if owner, ok := hook.(GroupOwner); ok {
		owner.AttachGroup((&hookGroup{server: s, owner: hook}).replace)
	}
}

func (g *hookGroup) replace(hooks []any) error {
	s := g.server
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == stateClosed {
		return ErrServerClosed
	}
	all := s.hooks.Load().hooks
	first := slices.Index(all, g.owner) + 1
	if first == 0 {
		return ErrNoSuchHook
	}
	next, err := newHookSet(slices.Concat(all[:first], hooks, all[first+g.size:]))
	if err != nil {
		return err
	}
	g.size = len(hooks)
	s.installHooks(next)
	if i := slices.IndexFunc(next.hooks, isCommandRunner); i >= 0 {
		s.attachCommandRunner(next.hooks[i])
	} else {
		s.commands.Store(nil)
	}
	return nil
}

func isCommandRunner(hook any) bool {
	_, ok := hook.(CommandRunner)
	return ok
}

// GroupOwner is a hook that owns the hooks directly after it, and replaces them while the server runs.
type GroupOwner interface {
	// AttachGroup receives a function that atomically replaces the group, once the owner has been added. That function
	// calls neither Init, Attach nor Stop. The owner must be comparable.
	AttachGroup(replace func(hooks []any) error)
}
