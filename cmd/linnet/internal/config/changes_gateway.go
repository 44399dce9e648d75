package config

import (
	"slices"
	"strconv"
)

// The settings that a follower or an edge node reads when it starts. It applies the others while it runs, or leaves them to
// the leader.
var (
	gatewaySettings = []string{
		"data_dir", "cluster", "store.engine", "log", "profile", "admin.address", "admin.proxy_trusted", "admin.tls", "admin.trusted_headers.enabled",
	}
	gatewayListenerSettings = []string{"protocol", "address", "address_family", "path", "origins", "proxy_protocol", "proxy_trusted", "unix_mode", "handshake_timeout", "tcp_keep_alive", "tls"}
	// leaderTLSSettings are the exceptions under tls.
	leaderTLSSettings = []string{"tls.identity", "tls.ignore_username", "tls.tenant_from", "tls.require_user"}
)

// GatewayNeedsRestart reports whether a cluster node that does not lead must restart in place to apply a configuration.
func GatewayNeedsRestart(from, to *Config) bool {
	for i := range to.Listeners {
		l := &to.Listeners[i]
		if old := from.Listener(l.ID); old == nil && from.Occupies(l) || old != nil && !slices.Equal(old.gatewayValues(), l.gatewayValues()) {
			return true
		}
	}
	return (from.AdminAt() == nil) != (to.AdminAt() == nil) || slices.ContainsFunc(Changes(from, to), func(c Change) bool {
		return isUnder(c.Key, gatewaySettings) && c.Key != "log.level" || c.Key == "limits.memory_budget" && from.Cluster.IsEdge()
	})
}

func (l *Listener) gatewayValues() []string {
	all := []string{strconv.FormatBool(l.HasProxyIdentity())}
	l.keys().walk("", func(path string, k *Key) {
		if isUnder(path, gatewayListenerSettings) && !isUnder(path, leaderTLSSettings) {
			all = append(all, comparisonKey(k.Value))
		}
	})
	return all
}
