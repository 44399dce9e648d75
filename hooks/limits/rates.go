package limits

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"sync"

	"github.com/linnetmq/linnet/internal/ratelimit"
)

// Rate is a number of events per second, on average; the zero value is no limit.
type Rate struct {
	PerSecond float64
	// Burst is how many may arrive at once after an idle period; default
	// PerSecond, and at least 1.
	Burst float64
}

func (r Rate) limit() ratelimit.Rate {
	return ratelimit.Rate{PerSecond: r.PerSecond, Burst: cmp.Or(r.Burst, max(r.PerSecond, 1))}
}

func (r Rate) validate(name string) error {
	if r.PerSecond < 0 || r.Burst < 0 || r.Burst > 0 && r.Burst < 1 || r.PerSecond == 0 && r.Burst > 0 {
		return fmt.Errorf("limits: %s is %v per second with a burst of %v; the rate must be positive and the burst at least 1", name, r.PerSecond, r.Burst)
	}
	return nil
}

func (r *Rates) validate(where string) error {
	return errors.Join(r.Connects.validate(where+"Connects"), r.Messages.validate(where+"Messages"), r.Bytes.validate(where+"Bytes"))
}

// rates are the rates that apply to the clients of a listener.
type rates struct {
	connects        *ratelimit.Counter[netip.Prefix]
	messages, bytes ratelimit.Rate
}

// limited reports whether publishing is rate limited.
func (r *rates) limited() bool { return r.messages.Limited() || r.bytes.Limited() }

// account tracks how much of its rates a client has used.
type account struct {
	rates *rates

	mu              sync.Mutex
	messages, bytes ratelimit.Bucket
}

// makeRates builds the rate limits from the options.
func (h *Hook) makeRates() {
	o := &h.options
	h.rates = &rates{h.connectCounter(o.Connects), o.Messages.limit(), o.Bytes.limit()}
	h.ownRates.Store(new(map[string]*rates))
	h.setListenerRates(o.ListenerRates)
}

func (h *Hook) connectCounter(r Rate) *ratelimit.Counter[netip.Prefix] {
	return ratelimit.NewCounter[netip.Prefix](r.limit(), h.options.Remember)
}

// setListenerRates builds the rate limits of listeners. Those that are unchanged keep their counters.
func (h *Hook) setListenerRates(next map[string]Rates) {
	old, all := *h.ownRates.Load(), make(map[string]*rates, len(next))
	for id, r := range next {
		if all[id] = old[id]; all[id] != nil && h.options.ListenerRates[id] == r {
			continue
		}
		own := *h.rates
		if r.Connects.PerSecond > 0 {
			own.connects = h.connectCounter(r.Connects)
		}
		if r.Messages.PerSecond > 0 {
			own.messages = r.Messages.limit()
		}
		if r.Bytes.PerSecond > 0 {
			own.bytes = r.Bytes.limit()
		}
		all[id] = &own
	}
	h.options.ListenerRates = maps.Clone(next)
	h.ownRates.Store(&all)
}

// ratesAt returns the rates of a listener.
func (h *Hook) ratesAt(listener string) *rates {
	if own := (*h.ownRates.Load())[listener]; own != nil {
		return own
	}
	return h.rates
}

// anyRate reports whether some listener rate limits publishing.
func (h *Hook) anyRate() bool {
	for _, own := range *h.ownRates.Load() {
		if own.limited() {
			return true
		}
	}
	return h.rates.limited()
}
