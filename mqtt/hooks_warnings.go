package mqtt

import (
	"fmt"
	"log/slog"
	"os"
	"slices"
)

// hookWarningLog returns the logger for warnings about misconfigured hooks. They must be visible even if no
// Logger is set.
func hookWarningLog(opts *Options) *slog.Logger {
	if opts != nil && opts.Logger != nil {
		return opts.Logger
	}
	return slog.New(slog.NewTextHandler(os.Stderr, nil))
}

// warnAboutHooks warns about sets of hooks that are valid but probably not what their
// author meant.
func (s *Server) warnAboutHooks() {
	set, log := s.hooks.Load(), s.hookWarningLog
	if set.authenticators != nil && set.aclCheckers == nil && set.logins == nil && !set.allowsByDefault {
		log.Warn("a hook decides logins and none decides topics, so clients can neither publish nor subscribe",
			"cure", "check passwords in mqtt.HookFuncs.OnLogin, or add a hook with OnACLCheck; auth.AllowHook would admit wrong passwords")
	}
	allowsAll := slices.IndexFunc(set.hooks, isAllowHook)
	for i, hook := range set.hooks {
		if method := pointerMethod(hook); method != "" {
			log.Warn("a method of a hook is never called", "hook", hookName(hook), "method", method, "cure", "add a pointer to the hook")
		}
		_, listsUsers := hook.(boolAuthenticator)
		_, listsTopics := hook.(boolACLChecker)
		switch {
		case allowsAll >= 0 && (listsUsers || listsTopics):
			log.Warn("the hook that allows everything overrules the refusals of another", "hook", hookName(hook),
				"cure", "leave out auth.AllowHook (in tests: mqtttest.NewBareServer), or return mqtt.Deny: false only leaves the decision to others")
		case allowsAll >= 0 && allowsAll < i && decidesInOrder(hook):
			log.Warn("the hook that allows everything overrules the refusals of another", "hook", hookName(hook),
				"cure", "leave out auth.AllowHook, or add it last: hooks behind it are not asked")
		case set.allowsByDefault && listsTopics:
			log.Warn("topics that a hook refuses are open to everybody who may connect", "hook", hookName(hook),
				"cure", "use OnLogin in place of OnConnect in mqtt.HookFuncs, or return mqtt.Deny from OnACLCheck: false only leaves the decision to others")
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
