// Package alarms tracks a broker's current, imminent and past problems: when each began, and what to do
// about it.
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

	"github.com/linnetmq/linnet/internal/restext"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
)

const (
	interval     = 15 * time.Second // between two checks
	maxStaleness = time.Second      // how old a check may be when a query is answered
	clearDelay   = time.Minute      // how long a problem must be gone before its return is a new alarm
	maxAlarms    = 200              // alarms, including those that have ended
	maxTextBytes = 1000             // bytes of a subject, and of a string
)

// Source returns the current problems. Name and Subject identify an alarm; the List sets its times.
// An alarm with an EndReason is not a problem, but explains the end of one that was reported before it.
type Source func() []rest.Alarm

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

	saving sync.Mutex // held while the state is persisted

	mu sync.Mutex // guards the fields below
	state
	unsaved bool
	changes int // incremented when an alarm begins or ends
}

type entry struct {
	rest.Alarm
	Over bool `json:"over,omitzero"` // the problem has been gone for long enough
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
func (l *List) Watch(changed func(active []rest.Alarm)) (stop func()) {
	ctx, end := context.WithCancel(context.Background())
	var watcher sync.WaitGroup
	l.delivering.Lock()
	l.senders = l.startSenders()
	l.delivering.Unlock()
	watcher.Go(func() {
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for reported := -1; ; {
			if active, changes := l.current(); changes != reported {
				reported = changes
				changed(withoutMuted(active))
			}
			l.save(ctx)
			l.delivering.Lock()
			l.senders.wake()
			l.delivering.Unlock()
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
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
func (l *List) current() (active []rest.Alarm, changes int) {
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
}

// reconcile updates the list from the problems found, and reports whether any alarm began or ended. l.mu must
// be held.
func (l *List) reconcile(found []rest.Alarm, now time.Time) (changed bool) {
	changed = l.applyMutes(now)
	stillActive := make(map[int]bool)
	for _, alarm := range found {
		alarm.Subject, alarm.Text = textfile.Excerpt(alarm.Subject, maxTextBytes), textfile.Excerpt(alarm.Text, maxTextBytes)
		alarm.MutedUntil = l.mutedUntil(&alarm)
		i := slices.IndexFunc(l.All, func(e entry) bool { return !e.Over && e.Name == alarm.Name && e.Subject == alarm.Subject })
		if alarm.EndReason != "" {
			if i >= 0 {
				l.All[i].EndReason, stillActive[i] = alarm.EndReason, false
			}
			continue
		}
		if i < 0 {
			i = len(l.All)
			l.All = append(l.All, entry{Alarm: rest.Alarm{Since: now, Ended: now}})
			alarm.Since = now
			l.enqueue(alarm)
			l.log.Warn("alarm", "name", alarm.Name, "subject", alarm.Subject, "text", alarm.Text, "help", alarm.Help)
		}
		stillActive[i] = true
		e := &l.All[i]
		changed = changed || !e.Ended.IsZero()
		alarm.Since = e.Since
		if e.Name != "" && e.Critical != alarm.Critical {
			changed = true
			if alarm.Critical {
				l.enqueue(alarm)
				l.log.Warn("alarm escalated to critical", "name", alarm.Name, "subject", alarm.Subject, "text", alarm.Text, "help", alarm.Help)
			}
		}
		e.Alarm = alarm
	}
	for i := range l.All {
		e := &l.All[i]
		switch {
		case stillActive[i] || e.Over:
		case e.Ended.IsZero():
			e.Ended, changed = now, true
			if e.Name == "rule_alarm" && e.EndReason == "" { // its absence does not show that the problem is gone
				e.EndReason = restext.AlarmWithdrawn
			}
		case now.Sub(e.Ended).Abs() >= clearDelay: // the clock may have been set back
			e.Over = true
			l.enqueue(e.Alarm)
			l.log.Info("alarm cleared", "name", e.Name, "subject", e.Subject, "lasted", max(0, e.Ended.Sub(e.Since)).Round(time.Second), "reason", endReason(&e.Alarm))
		}
	}
	tooMany := len(l.All) - maxAlarms
	l.All = slices.DeleteFunc(l.All, func(e entry) bool {
		if !e.Over || tooMany <= 0 {
			return false
		}
		tooMany--
		return true
	})
	return changed
}

// enqueue queues an alarm change for all channels, unless the alarm is muted. l.mu must be held.
func (l *List) enqueue(a rest.Alarm) {
	if l.unsaved = true; !a.MutedUntil.IsZero() {
		return
	}
	for channel, o := range l.Outboxes {
		if a.Name != channel || a.Subject != channelKey(channel) { // a notification about its own failure could fail in turn
			o.add(a)
		}
	}
}

// listed returns either the active or the ended alarms, in the order in which they began. l.mu is held.
func (l *List) listed(last bool) (list []rest.Alarm) {
	for _, e := range l.All {
		if e.Ended.IsZero() == last {
			list = append(list, e.Alarm)
		}
	}
	return list
}

// active returns the active alarms, worst first. l.mu is held.
func (l *List) active() []rest.Alarm {
	list := l.listed(true)
	slices.SortStableFunc(list, func(a, b rest.Alarm) int {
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
func (l *List) Active() []rest.Alarm {
	active, _ := l.current()
	return active
}

// Past implements rest.Alarms.
func (l *List) Past() []rest.Alarm {
	l.mu.Lock()
	defer l.mu.Unlock()
	list := l.listed(false)
	slices.SortStableFunc(list, func(a, b rest.Alarm) int { return b.Ended.Compare(a.Ended) })
	return list
}

var desc = prometheus.NewDesc("linnet_alarms", "Active alarms that are not muted, by name.", []string{"alarm", "critical"}, nil)

// Describe implements prometheus.Collector.
func (l *List) Describe(out chan<- *prometheus.Desc) { out <- desc }

// Collect implements prometheus.Collector.
func (l *List) Collect(out chan<- prometheus.Metric) {
	type kind struct{ name, critical string }
	counts := make(map[kind]float64)
	for _, alarm := range withoutMuted(l.Active()) {
		counts[kind{alarm.Name, strconv.FormatBool(alarm.Critical)}]++
	}
	for k, n := range counts {
		out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, n, k.name, k.critical)
	}
}
