package mqtt

import "github.com/linnetmq/linnet/mqtt/internal/interest"

// Subscribed returns the names of the other members that have advertised a filter matching a Topic Name. A
// filter stays advertised for a while after its last subscription has ended. Shared subscriptions are not
// included: [Server.Subscriptions] lists them.
func (m *Members) Subscribed(topic string) (names []string) {
	matching := m.peerFilters.Match(topic, new(interest.Cache))
	for _, p := range *m.peers.Load() {
		if matching&p.bit != 0 {
			names = append(names, p.name)
		}
	}
	return names
}

// isMember reports whether the server shares the load with others.
func (s *Server) isMember() bool { return s.members != nil }
