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
		log.Warn("a hook authenticates clients but none authorizes topics, so clients cannot publish or subscribe",
			"cure", "check passwords in mqtt.HookFuncs.OnLogin, or add a hook with OnACLCheck; auth.AllowHook would accept wrong passwords")
	}
	allowsAll := slices.IndexFunc(set.hooks, isAllowHook)
	for i, hook := range set.hooks {
		if method := pointerMethod(hook); method != "" {
			log.Warn("hook method is never called", "hook", hookName(hook), "method", method, "cure", "add the hook as a pointer")
		}
		_, listsUsers := hook.(boolAuthenticator)
		_, listsTopics := hook.(boolACLChecker)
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
