package bridges

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/payload"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
)

// Set holds the bridges of a configuration. They end with their server.
type Set struct {
	namedHooks[config.Bridge, bridge.Options, *bridge.Bridge]
	log     *slog.Logger
	formats formats
	stalls  map[string]stall // by name; only Alarms uses it
	rules   *Rules           // see Rules.PauseWith; may be nil

	backlogs backlogs
}

// New returns a set without bridges for a server. Prepare adds them.
func New(srv *mqtt.Server, decoder *payload.Decoder, log *slog.Logger) *Set {
	set := &Set{log: log}
	set.server, set.list, set.create, set.formats.Decoder = srv, "bridges", bridge.New, decoder
	return set
}

// DeliverBacklog exempts the messages up to a time from offline_queue, because the release that acknowledged them had no
// such setting. Call it before the first bridge starts.
func (set *Set) DeliverBacklog(upgraded time.Time) { set.upgraded = upgraded }

// ReportNewStore lets the MQTT bridges of a store that began empty report inbound messages without a subscriber.
// Call it before the first bridge starts.
func (set *Set) ReportNewStore(beganEmpty bool) {
	set.newStore.beganEmpty = beganEmpty
}

// Prepare creates the targets of bridges that are new, changed or not working. After apply the set matches
// next; unchanged bridges run uninterrupted, and queued messages are preserved.
func (set *Set) Prepare(next *config.Config) (apply func() error, err error) {
	var entries []entry[config.Bridge, bridge.Options]
	var errs []error
	for i := range next.Bridges {
		b := next.Resolved(&next.Bridges[i])
		e := entry[config.Bridge, bridge.Options]{name: b.Name, config: b, deps: digestOf(b)} // first, so that the next reload notices a change made from now on
		if old := set.named(b.Name); old == nil || !reflect.DeepEqual(old.config, b) || old.deps != e.deps || !isWorking(old.hook.Status()) {
			o, err := set.optionsOf(&b)
			if err == nil {
				_, err = bridge.New(o) // so that apply finds no error in the options
			}
			if err != nil {
				errs = append(errs, next.KeyError(config.Element("bridges", i)+"."+b.Target(), err))
			}
			e.options = &o
		}
		entries = append(entries, e)
	}
	return func() error {
		defer set.updateUnchangedRules(next)
		if len(set.runningQueues()) > len(set.running()) {
			defer set.removals.Add(1) // a bridge that gets another kind of target leaves its priority queue
		}
		return set.apply(entries)
	}, errors.Join(errs...)
}

// LeftoverQueues returns the client IDs of the sessions that a removed bridge with this name has left.
func (set *Set) LeftoverQueues(name string) (ids []string) {
	for _, id := range []string{bridge.SessionPrefix + name, bridge.SessionPrefix + name + bridge.PrioritySuffix} {
		if _, ok := set.server.Session(id); ok && set.named(name) == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// find returns the bridge with a name.
func (set *Set) find(name string) (*bridge.Bridge, error) {
	if b := set.named(mainName(name)); b != nil {
		return b.hook, nil
	}
	return nil, rest.ErrNoBridge
}

// bridgeOptions returns a bridge's options, with a new target.
func bridgeOptions(b *config.Bridge, create targetFactory, log *slog.Logger) (bridge.Options, error) {
	o := bridge.Options{
		Name: b.Name, Filters: b.Filters, Hops: b.Hops, Window: b.Window, Logger: log,
		Queue: queueOf(&b.Queue), QueueBurst: b.MQTT.QueueBurst, Refused: refusedOf(&b.Refused),
	}
	for _, e := range b.Events {
		o.Events = append(o.Events, bridge.Event(e))
	}
	var err error
	if o.Target, err = create(b, log); err != nil {
		return o, err
	}
	if t, ok := o.Target.(bridge.BrokerTarget); ok {
		o.Filters = t.Filters()
	}
	if settings := b.HTTP; b.Target() == "http" {
		o.Target = &checkedTarget{Target: o.Target, check: func(ctx context.Context) error { return checkPort(ctx, &settings) }}
	}
	return o, nil
}

// queueOf returns the queue limits of a bridge or a rule.
func queueOf(q *config.BridgeQueue) mqtt.CollectorOptions {
	return mqtt.CollectorOptions{
		MaximumMessages: q.MaximumMessages, MaximumBytes: q.MaximumBytes,
		QueuePolicy: config.QueuePolicies[config.DeclaredPolicy(q.Policy, q.HasLimit())], TransientQoS0: !q.QoS0,
	}
}
