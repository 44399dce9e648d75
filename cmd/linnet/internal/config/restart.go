package config

import (
	"slices"
	"strings"
)

// isUnder reports whether a path is one of the settings, or is inside one.
func isUnder(path string, settings []string) bool {
	return slices.ContainsFunc(settings, func(setting string) bool {
		rest, ok := strings.CutPrefix(path, setting)
		return ok && (rest == "" || rest[0] == '.' || rest[0] == '[')
	})
}

// needsRestart returns a function that reports whether a setting needs a restart to get from one configuration to another.
// Turning TLS, ACME or single sign-on of the management API on or off changes its listener. Histories need a store.
func needsRestart(from, to *Config) func(path string) bool {
	var switched []string
	if from.Store.Engine == None {
		switched = append(switched, "history")
	}
	if a, b := from.Admin.Listener(), to.Admin.Listener(); a.Secure() != b.Secure() || a.TLS.ACME.Enabled() != b.TLS.ACME.Enabled() {
		switched = append(switched, "admin.tls")
	}
	if (from.Admin.OIDC.Issuer == "") != (to.Admin.OIDC.Issuer == "") {
		switched = append(switched, "admin.oidc")
	}
	if !from.Admin.TrustedHeaders.Enabled && to.Admin.TrustedHeaders.Enabled {
		switched = append(switched, "admin.trusted_headers")
	}
	// Backends and ACLs that were written for other listeners, or for tenants, could grant too much without those.
	if ListenersNeedRestart(from, to) != "" || from.Tenants.Enabled != to.Tenants.Enabled {
		switched = append(switched, "access", "tenants")
	}
	return func(path string) bool {
		return restart.of(path) || isUnder(path, switched)
	}
}
