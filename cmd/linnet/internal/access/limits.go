package access

import (
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/limits"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/adapt"
)

// addLimits adds the hook that enforces the limits and the bans.
func (a *Access) addLimits() error {
	o := limitOptions(a.config)
	o.Bans, o.Logger = a.bans, a.log
	return a.server.AddHook(&a.limits, o)
}

// limitOptions are the hook's options for a configuration.
func limitOptions(cfg *config.Config) *limits.Options {
	l := &cfg.Limits
	return &limits.Options{
		ConnectionsPerUser:     l.ConnectionsPerUser,
		ConnectionsPerAddress:  l.ConnectionsPerAddress,
		ConnectionsPerListener: l.ConnectionsPerListener,
		ListenerConnections:    config.OfListeners(cfg, func(l *config.Listener) (int, bool) { return l.Connections, l.Connections > 0 }),
		ListenerRates: config.OfListeners(cfg, func(l *config.Listener) (limits.Rates, bool) {
			own := limits.Rates{Connects: limitRate(l.Connects), Messages: limitRate(l.Messages), Bytes: limitRate(l.Bytes)}
			return own, own != limits.Rates{}
		}),
		Connects:       limitRate(l.Connects),
		Messages:       limitRate(l.Messages),
		Bytes:          limitRate(l.Bytes),
		TooFast:        tooFast[l.TooFast],
		TopicLevels:    l.TopicLevels,
		TopicBytes:     l.TopicBytes,
		RefusedFilters: l.RefusedFilters,
		Flapping:       limits.Flapping{Count: l.Flapping.Count, Window: l.Flapping.Window, Ban: l.Flapping.Ban},
	}
}

func limitRate(r config.Rate) limits.Rate {
	return limits.Rate{PerSecond: float64(r.PerSecond), Burst: float64(r.Burst)}
}

var tooFast = map[string]limits.TooFast{
	config.Throttle: limits.Throttle, config.Reject: limits.Reject, config.Disconnect: limits.Disconnect,
}

// Bans is the list of bans for the management API.
func (a *Access) Bans() rest.Bans { return adapt.Bans(a.bans) }
