// Package alarms tracks a broker's current, imminent and past problems: when each began, and what to do
// about it.
//
// Every alarm that a source reports is listed, logged and handed to each channel by name. Only displays, such as the text
// of a chat message, are truncated. A channel sends all queued changes together, at a limited rate (outbox.go), and the
// returns of an alarm that flaps are not queued at all (lifecycle.go).
package alarms

import (
	"context"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const (
	interval     = 15 * time.Second // between two checks
	maxStaleness = time.Second      // how old a check may be when a query is answered
	clearDelay   = time.Minute      // how long a problem must be gone before its return is a new alarm
	maxTextBytes = 1000             // bytes of a subject, and of a string
)

// Source returns the current problems. Name and Subject identify an alarm; the List sets its times.
// An alarm with an EndReason reports a problem that was over at the time Ended, and may have begun since the last call.
// A source repeats such a report for less than clearDelay.
type Source func() []apitypes.Alarm

// Options are what a List needs besides its sources. Log must be set.
type Options struct {
	Log *slog.Logger
	// Notebook persists alarms and pending notifications across restarts. It may be nil.
	Notebook *mqtt.Notebook
	// Before is this process's previous list, or nil.
	Before   *List
	Channels []Channel
}

// List holds current and past alarms. It implements rest.Alarms and prometheus.Collector.
type List struct {
	log     *slog.Logger
	bucket  *mqtt.Notebook
	sources []Source

	polling  sync.Mutex // held while the sources are polled
	lastPoll time.Time
	polled   atomic.Bool

	delivering sync.Mutex // guards the next two fields; taken before mu
	channels   []Channel
	senders    *senders // nil unless the list is watched

	saving  sync.Mutex       // held while the state is persisted
	records map[string]entry // what the store has besides stateKey, without their wording; guarded by saving

	mu sync.Mutex // guards the fields below
	state
	unsaved bool
	changes int    // incremented when an alarm begins or ends
	lastID  uint64 // of an entry
}

// New returns a List of the alarms that the sources report. It polls them whenever it is queried, and
// every interval while it is watched.
func New(o Options, sources ...Source) *List {
	l := &List{log: o.Log, bucket: o.Notebook, sources: sources}
	l.resume(o.Before)
	l.SetChannels(o.Channels)
	return l
}

// Watch polls every interval until stop is called. It calls changed with the unmuted active alarms, initially and on
// every change, and notifies the channels of alarms that have begun or finally ended.
func (l *List) Watch(changed func(active []apitypes.Alarm)) (stop func()) {
	ctx, end := context.WithCancel(context.Background())
	var watcher sync.WaitGroup
	l.delivering.Lock()
	l.senders = l.startSenders()
	l.delivering.Unlock()
	watcher.Go(func() {
		for reported := -1; ; {
			if active, changes := l.current(); changes != reported {
				reported = changes
				changed(withoutMuted(active))
			}
			l.save(ctx)
			l.delivering.Lock()
			l.senders.wake()
			l.delivering.Unlock()
			if !retry.Tick(ctx.Done(), interval) {
				return
			}
		}
	})
	return func() {
		end()
		watcher.Wait()
		l.delivering.Lock()
		defer l.delivering.Unlock()
		l.senders.stop()
		l.senders = nil
	}
}

// current polls, and returns the active alarms and how often they have changed.
func (l *List) current() (active []apitypes.Alarm, changes int) {
	l.poll()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.active(), l.changes
}

// poll polls the sources, unless a poll has just finished or is under way. It waits for the first poll,
// because the list is incomplete until then.
func (l *List) poll() {
	if !l.polled.Load() {
		l.polling.Lock()
	} else if !l.polling.TryLock() {
		return
	}
	defer l.polling.Unlock()
	defer l.polled.Store(true)
	now := time.Now()
	if now.Sub(l.lastPoll) < maxStaleness {
		return
	}
	l.lastPoll = now
	found := l.channelAlarms()
	for _, source := range l.sources {
		found = append(found, source()...)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.At = now; l.reconcile(found, now) {
		l.changes++
		l.unsaved = true
	}
	for name, o := range l.Outboxes {
		if n := o.compact(2 * max(maxEnded, len(l.All))); n > 0 {
			l.log.Error("too many alarm notifications are queued, discarding the oldest", "channel", name, "count", n)
		}
	}
}

// enqueue queues an alarm change for all channels, unless the alarm is muted. l.mu must be held.
func (l *List) enqueue(a apitypes.Alarm) {
	if l.unsaved = true; !a.MutedUntil.IsZero() {
		return
	}
	for channel, o := range l.Outboxes {
		if a.Name != channel || a.Subject != channelKey(channel) { // a notification about its own failure could fail in turn
			o.Waiting = append(o.Waiting, entry{Alarm: a})
		}
	}
}

// listed returns either the active or the ended alarms, in the order in which they began. l.mu is held.
func (l *List) listed(last bool) (list []apitypes.Alarm) {
	for _, e := range l.All {
		if e.Ended.IsZero() == last {
			list = append(list, e.Alarm)
		}
	}
	return list
}

// active returns the active alarms, worst first. l.mu is held.
func (l *List) active() []apitypes.Alarm {
	list := l.listed(true)
	slices.SortStableFunc(list, func(a, b apitypes.Alarm) int {
		switch {
		case a.Critical == b.Critical:
			return 0
		case a.Critical:
			return -1
		}
		return 1
	})
	return list
}

// Active implements rest.Alarms.
func (l *List) Active() []apitypes.Alarm {
	active, _ := l.current()
	return active
}

// Past implements rest.Alarms.
func (l *List) Past() []apitypes.Alarm {
	l.mu.Lock()
	defer l.mu.Unlock()
	list := l.listed(false)
	slices.SortStableFunc(list, func(a, b apitypes.Alarm) int { return b.Ended.Compare(a.Ended) })
	return list
}

var (
	activeDesc = prometheus.NewDesc("linnet_alarms", "Active alarms that are not muted, by name.", []string{"alarm", "critical"}, nil)
	endedDesc  = prometheus.NewDesc("linnet_alarms_ended", "Alarms that ended in the last minute and are not muted, by name.", []string{"alarm", "critical"}, nil)
)

// Describe implements prometheus.Collector.
func (l *List) Describe(out chan<- *prometheus.Desc) {
	out <- activeDesc
	out <- endedDesc
}

// Collect implements prometheus.Collector. It also counts ended alarms, since an alarm may begin and end between two scrapes.
func (l *List) Collect(out chan<- prometheus.Metric) {
	type series struct {
		desc           *prometheus.Desc
		name, critical string
	}
	counts := make(map[series]float64)
	l.poll()
	l.mu.Lock()
	for i := range l.All {
		e, desc := &l.All[i], endedDesc
		if e.Ended.IsZero() {
			desc = activeDesc
		}
		if !e.Over && e.MutedUntil.IsZero() {
			counts[series{desc, e.Name, strconv.FormatBool(e.Critical)}]++
		}
	}
	l.mu.Unlock()
	for s, n := range counts {
		out <- prometheus.MustNewConstMetric(s.desc, prometheus.GaugeValue, n, s.name, s.critical)
	}
}
