package mqtt

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
)

// reviewAdded records the result of AddHook for Serve, since a program may ignore it. Once the server runs, it warns at once.
func (s *Server) reviewAdded(hook any, refusal error) {
	kind := fmt.Sprintf("%T", hook) // a later hook of this type counts as another attempt
	s.mu.Lock()
	isRunning := s.state != stateNew
	if refusal == nil {
		delete(s.refusedHooks, kind)
	} else if !isRunning {
		s.refusedHooks[kind] = refusal
	}
	s.mu.Unlock()
	if isRunning && refusal == nil {
		s.warnAboutHook(hook)
	}
}

// warnAboutHook warns about a hook that does less than it appears to.
func (s *Server) warnAboutHook(hook any) {
	if method := pointerMethod(hook); method != "" {
		s.log.Warn("hook method is never called", "hook", hookName(hook), "method", method, "cure", "add the hook as a pointer")
	}
	_, inits := hook.(Initializer)
	_, attaches := hook.(Attacher)
	_, attachesOrFails := hook.(FallibleAttacher)
	_, stops := hook.(Stopper)
	for _, m := range []struct {
		name, signature string
		isCalled        bool
	}{
		{"Init", "Init(config any) error", inits},
		{"Attach", "Attach(*mqtt.Server)", attaches || attachesOrFails},
		{"Stop", "Stop() error", stops},
	} {
		if !m.isCalled && hasMethod(hook, m.name) {
			s.log.Warn("hook method is never called", "hook", hookName(hook), "method", m.name,
				"cure", "declare it as "+m.signature+", and add the hook as a pointer if the method has a pointer receiver")
		}
	}
}

// hasMethod reports whether a hook, or a pointer to it, has a method with any signature.
func hasMethod(hook any, name string) bool {
	_, has := methodOf(reflect.TypeOf(hook), name)
	return has
}

// warnAboutHooks warns about sets of hooks that are valid but probably not what their
// author meant.
func (s *Server) warnAboutHooks() {
	set, log := s.hooks.Load(), s.log
	s.mu.Lock()
	refused := maps.Clone(s.refusedHooks)
	s.mu.Unlock()
	for _, kind := range slices.Sorted(maps.Keys(refused)) {
		log.Warn("the server runs without a hook that AddHook has refused", "hook", kind, "err", refused[kind],
			"cure", "check the error of AddHook, or put the hook in mqtt.Options.Hooks, so that the server does not start without it")
	}
	if set.authenticators != nil && set.aclCheckers == nil && set.logins == nil && !set.allowsByDefault {
		log.Warn("a hook authenticates clients but none authorizes topics, so clients cannot publish or subscribe",
			"cure", "check passwords in mqtt.HookFuncs.OnLogin, or add a hook with OnACLCheck; auth.AllowHook would accept wrong passwords")
	}
	allowsAll := slices.IndexFunc(set.hooks, isAllowHook)
	for i, hook := range set.hooks {
		s.warnAboutHook(hook)
		_, listsUsers := hook.(BoolAuthenticator)
		_, listsTopics := hook.(BoolACLChecker)
		switch {
		case allowsAll >= 0 && (listsUsers || listsTopics):
			log.Warn("the allow-all hook overrides another hook's denials", "hook", hookName(hook),
				"cure", "remove auth.AllowHook (in tests, use mqtttest.NewBareServer), or return mqtt.Deny: false only defers to other hooks")
		case allowsAll >= 0 && allowsAll < i && decidesInOrder(hook):
			log.Warn("the allow-all hook overrides another hook's denials", "hook", hookName(hook),
				"cure", "remove auth.AllowHook or add it last: hooks added after it are not called")
		case set.allowsByDefault && listsTopics:
			log.Warn("topics that a hook denies remain open to every connected client", "hook", hookName(hook),
				"cure", "use OnLogin instead of OnConnect in mqtt.HookFuncs, or return mqtt.Deny from OnACLCheck: false only defers to other hooks")
		}
	}
}

// decidesInOrder reports whether a hook can deny clients or topics only if no earlier hook has allowed them.
func decidesInOrder(hook any) bool {
	switch h := hook.(type) {
	case HookFuncs:
		return h.OnConnect != nil
	case *HookFuncs:
		return h.OnConnect != nil
	case ConnectAuthenticator, ACLChecker:
		return !isAllowHook(hook)
	}
	return false
}

// isAllowHook reports whether a hook is an auth.AllowHook. It compares the type name because that package
// imports this one.
func isAllowHook(hook any) bool { return fmt.Sprintf("%T", hook) == "*auth.AllowHook" }
