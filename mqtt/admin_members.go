package mqtt

import "slices"

// Subscribed returns the names of the other members that have advertised a filter matching a Topic Name. A
// filter stays advertised for a while after its last subscription has ended. Shared subscriptions are not
// included: [Server.Subscriptions] lists them.
func (m *Members) Subscribed(topic string) (names []string) {
	told := m.peerFilters.index.Match(topic, nil)
	for _, p := range *m.peers.Load() {
		if slices.ContainsFunc(told, func(by filterSource) bool { return by.bit == p.bit }) {
			names = append(names, p.name)
		}
	}
	return names
}
