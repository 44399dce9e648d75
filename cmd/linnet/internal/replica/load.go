package replica

import "github.com/linnetmq/linnet/cmd/linnet/internal/cluster"

// load returns the load of a node that does not lead.
func (g *gateway) load() cluster.Load { return cluster.Load{Clients: g.links.clients()} }

// load returns the load of a data node. The leader counts only the connections that it has accepted itself.
func (m *Replica) load() cluster.Load {
	select {
	case <-m.started:
	default:
		return cluster.Load{}
	}
	l := m.gateway.load()
	if b := m.broker.Load(); b != nil {
		l.Clients += max((*b).Connections()-m.downlinks.clients(), 0)
	}
	return l
}
