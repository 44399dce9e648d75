package mqtt

import "github.com/linnetmq/linnet/packets"

// collectorPlan caches what a publication needs to know about a route's collectors. Reading it from a hundred
// sessions would cost more than running their filters.
type collectorPlan struct {
	epoch     uint64              // collectors.epoch when the plan was built
	rejects   bool                // at least one has the RejectPublish policy
	opened    bool                // all their queues have been opened, which is never undone
	postponed []*CollectorOptions // those with Postpone
	// choose holds each collector's Choose function, or nil if it has none or also has Skip or Postpone.
	choose []func(*packets.Publish, *Collected) [][]byte
}

// collectorPlan returns the plan of a route that has collectors, rebuilding it if any options have changed.
func (rt *route) collectorPlan(s *Server) *collectorPlan {
	epoch := s.collectors.epoch.Load()
	if rt.plan != nil && rt.plan.epoch == epoch {
		return rt.plan
	}
	p := &collectorPlan{epoch: epoch, choose: make([]func(*packets.Publish, *Collected) [][]byte, len(rt.collectors))}
	for i := range rt.collectors {
		if o := rt.collectors[i].session.collector.options.Load(); o != nil {
			if o.Postpone != nil {
				p.postponed = append(p.postponed, o)
			}
			if p.rejects = p.rejects || o.policy() == RejectPublish; o.Skip == nil && o.Postpone == nil {
				p.choose[i] = o.Choose
			}
		}
	}
	rt.plan = p
	return p
}

// admitCollectors is the part of admit for a route's collectors. Their queues must open, and none
// with the RejectPublish policy may be full.
func (rt *route) admitCollectors(s *Server, pub *publication) error {
	p := rt.collectorPlan(s)
	for i := 0; i < len(rt.collectors) && !p.opened; i++ {
		if rt.collectors[i].session.openQueue() != nil {
			return errQueueClosed
		}
	}
	p.opened = true
	for _, o := range p.postponed {
		if sess := s.postponedTo(o); sess != nil {
			if sess.openQueue() != nil {
				return errQueueClosed
			}
			if err := sess.admitDeclared(pub); err != nil {
				return err
			}
		}
	}
	for i := 0; i < len(rt.collectors) && p.rejects; i++ {
		if err := rt.collectors[i].session.admitDeclared(pub); err != nil {
			return err
		}
	}
	return nil
}

// postponedTo returns the session that takes a collector's messages for now, or nil if the collector does; see
// CollectorOptions.Postpone.
func (s *Server) postponedTo(o *CollectorOptions) *session {
	if o.Postpone == nil {
		return nil
	}
	clientID, undecided := o.Postpone()
	if clientID == "" {
		return nil
	}
	sess := s.registry.find(clientID)
	if sess == nil && undecided { // it has not started yet, or its queue was deleted
		sess = s.newInternalSession(clientID)
	}
	if sess != nil && !undecided && sess.isDrained() {
		return nil
	}
	return sess
}
