package limits

import "github.com/linnetmq/linnet/internal/ratelimit"

// settings are the options in effect, with the counters that depend on them. They are replaced as a whole.
type settings struct {
	Options
	rates    *rates
	ownRates map[string]*rates          // by listener
	flapping *ratelimit.Counter[uint64] // by the hash of a banKey, whose names may be long
}

// newSettings validates options. Limits that are the same as in previous keep their counters.
func newSettings(o *Options, previous *settings) (*settings, error) {
	valid, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	s := &settings{Options: valid, flapping: previous.flapping}
	s.makeRates(previous)
	if f := s.Flapping; f != previous.Flapping {
		often := ratelimit.Rate{PerSecond: float64(f.Count) / f.Window.Seconds(), Burst: float64(f.Count)}
		s.flapping = ratelimit.NewCounter[uint64](often, s.Remember)
	}
	return s, nil
}

// Prepare returns the additional hooks that enforce o, which the caller adds before the access control hooks.
// apply puts the other limits into effect. The bans and the logger cannot change.
func (h *Hook) Prepare(o Options) (hooks []any, apply func(), err error) {
	next, err := newSettings(&o, h.settings.Load())
	if err != nil {
		return nil, nil, err
	}
	if next.limitsTopics() {
		hooks = append(hooks, &topicLimit{&next.Options})
	}
	if next.anyRate() {
		hooks = append(hooks, h.newRateHook(next.TooFast))
	}
	return hooks, func() { h.apply(next) }, nil
}

// apply gives the connected clients their new rates, and counts them against new connection limits. They stay
// connected even if they exceed those. Logins wait meanwhile, so that none sees an incomplete count.
func (h *Hook) apply(next *settings) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.settings.Store(next)
	for cl := range h.server.Clients() {
		if c, ok := cl.Value(h).(*connection); ok && c.established {
			h.count(cl, c)
			c.useRates(next.ratesOf(cl))
		}
	}
}
