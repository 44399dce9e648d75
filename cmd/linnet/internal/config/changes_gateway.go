package config

import "slices"

// GatewayNeedsRestart reports whether a cluster node that does not lead must restart in place to apply a configuration.
func GatewayNeedsRestart(from, to *Config) bool {
	for i := range to.Listeners {
		l := &to.Listeners[i]
		if old := from.Listener(l.ID); old == nil && from.Occupies(l) || old != nil && l.differsForGateway(old) {
			return true
		}
	}
	return (from.AdminAt() == nil) != (to.AdminAt() == nil) || slices.ContainsFunc(Changes(from, to), func(c Change) bool {
		return gatewayRestart.of(c.Key) && !inSection(c.Key, "listeners") || c.Key == "limits.memory_budget" && from.Cluster.IsEdge()
	})
}

func (l *Listener) differsForGateway(other *Listener) bool {
	return l.HasProxyIdentity() != other.HasProxyIdentity() || l.differsIn(other, gatewayRestart)
}
