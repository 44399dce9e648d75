package config

import (
	"fmt"
	"maps"
	"net"
	"slices"
)

func (c *Config) hasExplicitID(listener int) bool {
	_, given := c.positions[Element("listeners", listener)+".id"]
	return given
}

// OwnListeners is ListenerAccess as the node's own configuration specifies it, even after WithCommitted. The caller must
// not modify the result.
func (c *Config) OwnListeners() map[string]*ListenerAccess {
	if c.own != nil {
		return c.own.listeners
	}
	return c.WithOwnFiles().ListenerAccess()
}

// MovedListeners returns an error for each default ID that stands for another listener in the cluster, with other access
// settings. Listeners are recognized by their
// addresses, their ports or their access settings, in that order, since addresses may differ between nodes.
func (c *Config) MovedListeners(cluster map[string]*ListenerAccess) map[string]error {
	own, moved := c.OwnListeners(), map[string]error{}
	sameAccess := func(a, b *ListenerAccess) bool {
		keys := slices.AppendSeq(slices.Collect(maps.Keys(a.Settings)), maps.Keys(b.Settings))
		return !slices.ContainsFunc(keys, func(key string) bool {
			return isCommittedForListener(key) && !sameSetting(key, a.Settings[key], b.Settings[key], cluster)
		})
	}
	pairs := pairListeners(own, cluster,
		func(a, b *ListenerAccess) bool { return a.port() != "0" && a.Address == b.Address },
		func(a, b *ListenerAccess) bool { return a.port() != "0" && a.port() == b.port() && sameAccess(a, b) },
		func(a, b *ListenerAccess) bool { return a.port() != "0" && a.port() == b.port() },
		sameAccess)
	for here, there := range pairs {
		for _, id := range []string{here, there} {
			a, b := own[id], cluster[id]
			if here == there || a == nil || b == nil || a.ExplicitID && b.ExplicitID || sameAccess(a, b) {
				continue
			}
			moved[id] = fmt.Errorf("the listener on %s has the default ID %s of another node's listener on %s, so the cluster would mix up their access settings; "+
				"give each listener the same id on all nodes", a.Address, id, b.Address)
		}
	}
	return moved
}

// pairListeners maps a node's listener IDs to those of the same listeners on another node. Each criterion applies to the
// listeners that the earlier ones have left, and prefers equal IDs.
func pairListeners(own, other map[string]*ListenerAccess, criteria ...func(a, b *ListenerAccess) bool) map[string]string {
	pairs, taken := map[string]string{}, map[string]bool{}
	ids, otherIDs := slices.Sorted(maps.Keys(own)), slices.Sorted(maps.Keys(other))
	for _, same := range criteria {
		try := func(here, there string) {
			a, b := own[here], other[there]
			if b != nil && pairs[here] == "" && !taken[there] && a.Settings["protocol"] == b.Settings["protocol"] && same(a, b) {
				pairs[here], taken[there] = there, true
			}
		}
		for _, id := range ids {
			try(id, id)
		}
		for _, here := range ids {
			for _, there := range otherIDs {
				try(here, there)
			}
		}
	}
	return pairs
}

// port returns the listener's port, or the path of a Unix socket.
func (a *ListenerAccess) port() string {
	if _, port, err := net.SplitHostPort(a.Address); err == nil {
		return port
	}
	return a.Address
}
