package config

import (
	"slices"
	"strings"
)

// restartSettings are the settings and sections that a reload does not apply. docs/configuration.md gives the reasons.
var restartSettings = []string{
	// Where the data is.
	"data_dir", "backups.directory",
	"store.engine", "store.maximum_bytes", "store.redis_url", "store.redis_url_file", "store.redis_url_env", "store.redis_prefix", "store.mosquitto_db",
	// What other nodes know this one as.
	"cluster", "members.name", "members.address", "members.listen", "members.cert_file", "members.key_file", "members.ca_file",
	// What the topics of existing subscriptions mean.
	"tenants.enabled", "sparkplug", "delayed.enabled", "capabilities.exclusive_subscription_available", "capabilities.control_topics_reserved",
	// How a reload is requested and reported.
	"admin.address", "admin.proxy_trusted", "profile",
	"log.format", "log.output", "log.file", "log.maximum_size", "log.maximum_age", "log.maximum_backups", "log.compress",
}

// A reload applies all settings of a listener. Those in these lists make it open the listener again.
var (
	// reconnectSettings determine who a client is, which topics it sees, or whether it could connect at all.
	reconnectSettings = []string{
		"protocol", "address", "address_family", "origins", "proxy_protocol", "proxy_trusted", "unix_mode",
		"username_as_client_id", "tenant", "operators", "mount_point", "mount_point_in_acl", "tls.identity", "tls.ignore_username", "tls.tenant_from",
	}
	// reopenSettings matter only while a client connects.
	reopenSettings = []string{"path", "handshake_timeout", "tcp_keep_alive", "tls.maximum_record_size", "tls.ticket_keys_in_memory"}
)

// backendSettings are the settings of a listener that must change together with the section access.
var backendSettings = []string{"ignore_users", "backends", "password_file", "acl_file", "client_ids", "tls.require_user"}

// RequiresRestart reports whether a reload never applies the setting with this path.
func RequiresRestart(path string) bool { return isUnder(path, restartSettings) }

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
	if ListenersNeedRestart(from, to) != "" || accessNeedsRestart(from, to) {
		switched = append(switched, "access", "tenants.from")
	}
	return func(path string) bool {
		return RequiresRestart(path) || isUnder(path, switched) && path != "access.anonymous"
	}
}

// accessNeedsRestart reports whether the access settings depend on one that needs a restart.
func accessNeedsRestart(from, to *Config) bool {
	return from.Tenants.Enabled != to.Tenants.Enabled || from.Members.Name != "" && to.Access.UserDatabase
}
