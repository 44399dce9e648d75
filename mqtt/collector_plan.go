package mqtt

import "github.com/linnetmq/linnet/packets"

// collectorPlan caches what a publication needs to know about a route's collectors. Reading it from a hundred
// sessions would cost more than running their filters.
type collectorPlan struct {
	epoch   uint64        // collectors.epoch when the plan was built
	rejects bool          // at least one has the RejectPublish policy
	opened  bool          // all their queues have been opened, which is never undone
	ready   []func() bool // the Ready functions
	// choose holds each collector's Choose function, or nil if it has none or also has Skip.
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
			if o.Ready != nil {
				p.ready = append(p.ready, o.Ready)
			}
			if p.rejects = p.rejects || o.policy() == RejectPublish; o.Skip == nil {
				p.choose[i] = o.Choose
			}
		}
	}
	rt.plan = p
	return p
}

// admitCollectors is the part of admit for a route's collectors. They must be ready, their queues must open, and none
// with the RejectPublish policy may be full.
func (rt *route) admitCollectors(s *Server, pub *publication) error {
	p := rt.collectorPlan(s)
	for i := 0; i < len(rt.collectors) && !p.opened; i++ {
		if rt.collectors[i].session.openQueue() != nil {
			return errQueueClosed
		}
	}
	p.opened = true
	for _, isReady := range p.ready {
		if !pub.mustQueue && !isReady() {
			return errRuleNotReady
		}
	}
	for i := 0; i < len(rt.collectors) && p.rejects; i++ {
		if err := rt.collectors[i].session.admitDeclared(pub); err != nil {
			return err
		}
	}
	return nil
}
