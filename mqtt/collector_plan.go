package mqtt

import "github.com/linnetmq/linnet/packets"

// collectorPlan is what a publication needs to know of a route's collectors, in one place: asking
// each of a hundred sessions would cost more than running their filters.
type collectorPlan struct {
	epoch   uint64 // of their options
	rejects bool   // one of them refuses publishers when its queue is full
	opened  bool   // all their queues are open, and stay so
	// choose has, by collector, Choose of those that have no Skip; else nil.
	choose []func(*packets.Publish, *Collected) [][]byte
}

// collectorPlan returns the plan of a route that has collectors, made anew if options have changed.
func (rt *route) collectorPlan(s *Server) *collectorPlan {
	epoch := s.collectors.epoch.Load()
	if rt.plan != nil && rt.plan.epoch == epoch {
		return rt.plan
	}
	p := &collectorPlan{epoch: epoch, choose: make([]func(*packets.Publish, *Collected) [][]byte, len(rt.collectors))}
	for i := range rt.collectors {
		if o := rt.collectors[i].session.collector.options.Load(); o != nil {
			if p.rejects = p.rejects || o.QueuePolicy == RejectPublish; o.Skip == nil {
				p.choose[i] = o.Choose
			}
		}
	}
	rt.plan = p
	return p
}

// admitCollectors is admit for the collectors of a route: their queues must be open, and one that
// is full may refuse publishers.
func (rt *route) admitCollectors(s *Server, pub *publication) error {
	p := rt.collectorPlan(s)
	for i := 0; i < len(rt.collectors) && !p.opened; i++ {
		if rt.collectors[i].session.openQueue() != nil {
			return errQueueClosed
		}
	}
	p.opened = true
	for i := 0; i < len(rt.collectors) && p.rejects; i++ {
		sess := rt.collectors[i].session
		if o := sess.collector.options.Load(); o != nil && o.QueuePolicy == RejectPublish && sess.refuses(pub.size()) {
			return errReceiverFull()
		}
	}
	return nil
}
