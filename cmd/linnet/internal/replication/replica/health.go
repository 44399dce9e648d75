package replica

import (
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// Alarms returns the cluster's problems.
func (m *Replica) Alarms() (all []apitypes.Alarm) {
	s := m.state()
	all = divergenceAlarms(m.Status())
	add := func(subject string, problems []string) {
		if len(problems) > 0 {
			all = append(all, apitypes.Alarm{
				Name: "cluster", Subject: subject, Text: strings.Join(problems, "; "), Help: "run linnet cluster status to see all nodes",
			})
		}
	}
	add("", s.Problems)
	for i := range s.Machines {
		m := &s.Machines[i]
		add(m.Address, m.Problems)
	}
	for i := range s.Edges {
		add("edge node "+s.Edges[i].Name, s.Edges[i].Problems)
	}
	for _, name := range m.LostEdges() {
		add("edge node "+name, []string{"not responding, so its clients are not served; check the node and its network"})
	}
	return all
}

func clusterWarnings(s apitypes.ClusterState) []string {
	all := slices.Clone(s.Problems)
	for i := range s.Machines {
		for _, p := range s.Machines[i].Problems {
			all = append(all, s.Machines[i].Address+": "+p)
		}
	}
	return all
}

// redundancyInterval is the time between checks of how many nodes may be lost.
const redundancyInterval = 5 * time.Second

// watchRedundancy warns when the loss of one more node would end the service, until stop is
// called.
func watchRedundancy(state func() apitypes.ClusterState, log *slog.Logger) (stop func()) {
	warned := false
	return every(redundancyInterval, func() {
		s := state()
		if bare := s.Spare == 0; bare != warned {
			warned = bare
			if bare {
				log.Warn("cluster cannot tolerate another node failure", "problems", strings.Join(clusterWarnings(s), ". "))
			} else {
				log.Info("cluster redundancy restored", "spare", s.Spare)
			}
		}
	})
}

// Watch runs watchRedundancy while this node leads.
func (m *Replica) Watch(log *slog.Logger) (stop func()) {
	return watchRedundancy(m.state, log)
}

// logLeaders logs each change of the leader, until the gateway stops. A node logs its own leadership elsewhere.
func (g *gateway) logLeaders(own string) {
	for last := ""; g.relay.ctx.Err() == nil; {
		leader, changed := g.relay.leader()
		switch {
		case leader == last:
		case leader == "" && last != own:
			g.log.Load().Info("cluster leader lost; waiting for the next one", "previous", last)
		case leader != "" && leader != own:
			g.log.Load().Info("following a new cluster leader", "leader", leader)
		}
		last = leader
		select {
		case <-changed:
		case <-g.relay.ctx.Done():
		}
	}
}
