package mqtt

import "slices"

// liveOptions are the options in effect. They are never changed, only replaced.
type liveOptions struct {
	Options
	busyThreshold queueLimits   // see Capabilities.busyThreshold
	memoryBudget  int64         // see Options.EffectiveMemoryBudget
	replaced      chan struct{} // closed when other options take effect
}

// SetOptions changes the limits, timeouts, queue settings and durability of a server at any time. As in New, an unset field
// selects its default. After an error nothing has changed.
//
// It ignores Hooks, Listeners, Logger, Store, Tenants, Lease, WallClock, Version, MessageHistories (see
// SetMessageHistories), and the capabilities ExclusiveSubAvailable and DelayedAvailable.
//
// Clients stay connected, and keep their subscriptions, Keep Alive and in-flight window. A client learns the capabilities
// only from its CONNACK, so it is disconnected when it exceeds one that has been lowered since.
func (s *Server) SetOptions(o *Options) error {
	s.currentMu.Lock()
	defer s.currentMu.Unlock()
	wanted, old := *o, s.current.Load()
	wanted.Logger, wanted.Store, wanted.Tenants = old.Logger, old.Store, old.Tenants
	wanted.Lease, wanted.WallClock, wanted.Version, wanted.MessageHistories = old.Lease, old.WallClock, old.Version, old.MessageHistories
	wanted.Capabilities.ExclusiveSubAvailable, wanted.Capabilities.DelayedAvailable = old.Capabilities.ExclusiveSubAvailable, old.Capabilities.DelayedAvailable
	wanted.copyListenerOptions(o)
	wanted.TopicDurability = slices.Clone(o.TopicDurability)
	next, err := wanted.withDefaults()
	if err != nil {
		return err
	}
	s.storeOptions(next)
	s.SetMaximumClients(next.Capabilities.MaximumClients)
	s.SetMaximumSessionExpiry(next.Capabilities.MaximumSessionExpiryInterval)
	s.index.Outdate() // routes cache what follows from the options
	return nil
}

// storeOptions puts options into effect. s.currentMu is held, unless the server is being created.
func (s *Server) storeOptions(o Options) {
	o.Hooks, o.Listeners = nil, nil
	old := s.current.Swap(&liveOptions{
		Options: o, busyThreshold: o.Capabilities.busyThreshold(), memoryBudget: o.EffectiveMemoryBudget(), replaced: make(chan struct{}),
	})
	if old != nil {
		close(old.replaced)
	}
	s.arriving.SetLimits(o.ArrivingPerAddress, 0)
	s.preConnectBytes.SetLimits(0, preConnectLimit(o.MaximumConnectPacketSize))
}

// awaitOptions waits until the options enable a background task, and returns them. It returns nil if the server stops first.
func (s *Server) awaitOptions(enable func(*Options) bool) *liveOptions {
	for {
		o := s.current.Load()
		if enable(&o.Options) {
			return o
		}
		select {
		case <-o.replaced:
		case <-s.done:
			return nil
		}
	}
}
