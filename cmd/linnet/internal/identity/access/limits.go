package access

import (
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/limits"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/adapt"
)

// openLimits creates the hook that enforces the bans. Each policy gives it its limits.
func (a *Access) openLimits() (err error) {
	if a.limits, err = limits.New(limits.Options{Bans: a.bans, Logger: a.log}); err == nil {
		a.limits.Attach(a.server)
	}
	return err
}

func (a *policy) prepareLimits() (err error) {
	a.limitHooks, a.applyLimits, err = a.limits.Prepare(*limitOptions(a.config))
	return err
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
		ClientMessages: clientRates(l.ClientRates),
		Bytes:          limitRate(l.Bytes),
		TooFast:        tooFast[l.TooFast],
		TopicLevels:    l.TopicLevels,
		TopicBytes:     l.TopicBytes,
		RefusedFilters: l.RefusedFilters,
		Flapping:       limits.Flapping{Count: l.Flapping.Count, Window: l.Flapping.Window, Ban: l.Flapping.Ban},
	}
}

func clientRates(entries []string) map[string]limits.Rate {
	all := map[string]limits.Rate{}
	for _, entry := range entries {
		if clientID, perSecond, ok := config.ParseClientRate(entry); ok {
			all[clientID] = limits.Rate{PerSecond: float64(perSecond)}
		}
	}
	return all
}

func limitRate(r config.Rate) limits.Rate {
	return limits.Rate{PerSecond: float64(r.PerSecond), Burst: float64(r.Burst)}
}

var tooFast = map[string]limits.TooFast{
	config.Throttle: limits.Throttle, config.Reject: limits.Reject, config.Disconnect: limits.Disconnect,
}

// Bans is the list of bans for the management API.
func (a *Access) Bans() rest.Bans { return adapt.Bans(a.bans) }
