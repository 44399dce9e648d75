// Package alarms tracks a broker's current, imminent and past problems: when each began, and what to do
// about it.
package alarms

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
)

const (
	interval = 15 * time.Second // between two checks
	fresh    = time.Second      // how old a check may be when answering a query
	calm     = time.Minute      // how long a problem must be gone before its return counts as a new alarm
	kept     = 200              // alarms, including those that have ended
	longest  = 1000             // bytes of a subject, and of a text
)

// Source returns the current problems. Name and Subject identify an alarm; the List sets its times.
type Source func() []rest.Alarm

// Options are what a List needs besides its sources. Log must be set.
type Options struct {
	Log *slog.Logger
	// Notebook keeps alarms and pending notices across a restart; if nil, they are not kept.
	Notebook *mqtt.Notebook
	// Before is this process's previous list, or nil.
	Before   *List
	Channels []Channel
}

// List holds current and past alarms. It implements rest.Alarms and prometheus.Collector.
type List struct {
	log      *slog.Logger
	book     *mqtt.Notebook
	channels []Channel
	sources  []Source

	looking sync.Mutex // held while the sources are asked
	looked  time.Time
	polled  atomic.Bool

	saving sync.Mutex // held while the notebook is written

	mu sync.Mutex // for what follows
	state
	unsaved bool
	changes int // how often any has begun or ended
}

type entry struct {
	rest.Alarm
	Over bool `json:"over,omitzero"` // the problem has been gone for long enough
}

// New returns a List of the alarms that the sources report. It polls them whenever it is queried, and
// every interval while it is watched.
func New(o Options, sources ...Source) *List {
	l := &List{log: o.Log, book: o.Notebook, channels: o.Channels, sources: sources}
	l.resume(o.Before)
	outboxes := make(map[string]*outbox)
	for _, c := range o.Channels {
		outboxes[c.Name] = cmp.Or(l.Outboxes[c.Name], &outbox{})
	}
	l.Outboxes = outboxes
	return l
}

// Watch polls every interval until stop is called. It calls changed with the active alarms, initially
// and on every change, and notifies the channels of alarms that have begun or ended for good.
func (l *List) Watch(changed func(active []rest.Alarm)) (stop func()) {
	ctx, end := context.WithCancel(context.Background())
	var watcher sync.WaitGroup
	wakes := make([]chan struct{}, len(l.channels))
	for i, c := range l.channels {
		wakes[i] = make(chan struct{}, 1) // a busy channel checks once more afterwards
		watcher.Go(func() { l.deliver(ctx, c, wakes[i]) })
	}
	watcher.Go(func() {
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for told := -1; ; {
			if active, changes := l.current(); changes != told {
				told = changes
				changed(active)
			}
			l.save(ctx)
			for _, wake := range wakes {
				select {
				case wake <- struct{}{}:
				default:
				}
			}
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
	}
}

// current polls, and returns the active alarms and how often they have changed.
func (l *List) current() (active []rest.Alarm, changes int) {
	l.look()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.active(), l.changes
}

// look polls the sources, unless a poll has just finished or is under way. It waits for the first poll,
// because the list is incomplete until then.
func (l *List) look() {
	if !l.polled.Load() {
		l.looking.Lock()
	} else if !l.looking.TryLock() {
		return
	}
	defer l.looking.Unlock()
	defer l.polled.Store(true)
	now := time.Now()
	if now.Sub(l.looked) < fresh {
		return
	}
	l.looked = now
	var found []rest.Alarm
	for _, source := range l.sources {
		found = append(found, source()...)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.At = now; l.note(found, now) {
		l.changes++
		l.unsaved = true
	}
}

// note compares what was found with what is known, and reports whether anything began or
// ended. l.mu is held.
func (l *List) note(found []rest.Alarm, now time.Time) (changed bool) {
	lasts := make(map[int]bool)
	for _, alarm := range found {
		alarm.Subject, alarm.Text = textfile.Excerpt(alarm.Subject, longest), textfile.Excerpt(alarm.Text, longest)
		i := slices.IndexFunc(l.All, func(e entry) bool { return !e.Over && e.Name == alarm.Name && e.Subject == alarm.Subject })
		if i < 0 {
			i = len(l.All)
			l.All = append(l.All, entry{Alarm: rest.Alarm{Since: now, Ended: now}})
			alarm.Since = now
			l.inform(alarm)
			l.log.Warn("alarm", "name", alarm.Name, "subject", alarm.Subject, "text", alarm.Text, "help", alarm.Help)
		}
		lasts[i] = true
		e := &l.All[i]
		changed = changed || !e.Ended.IsZero()
		alarm.Since = e.Since
		if e.Name != "" && e.Critical != alarm.Critical {
			changed = true
			if alarm.Critical {
				l.inform(alarm)
				l.log.Warn("alarm, critical now", "name", alarm.Name, "subject", alarm.Subject, "text", alarm.Text, "help", alarm.Help)
			}
		}
		e.Alarm = alarm
	}
	for i := range l.All {
		e := &l.All[i]
		switch {
		case lasts[i] || e.Over:
		case e.Ended.IsZero():
			e.Ended, changed = now, true
		case now.Sub(e.Ended) >= calm:
			e.Over = true
			l.inform(e.Alarm)
			l.log.Info("alarm ended", "name", e.Name, "subject", e.Subject, "lasted", e.Ended.Sub(e.Since).Round(time.Second))
		}
	}
	tooMany := len(l.All) - kept
	l.All = slices.DeleteFunc(l.All, func(e entry) bool {
		if !e.Over || tooMany <= 0 {
			return false
		}
		tooMany--
		return true
	})
	return changed
}

// inform queues news for the channels. l.mu is held.
func (l *List) inform(a rest.Alarm) {
	l.unsaved = true
	for _, o := range l.Outboxes {
		o.add(a)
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

var desc = prometheus.NewDesc("linnet_alarms", "What is wrong now, by the name of the alarm.", []string{"alarm", "critical"}, nil)

// Describe implements prometheus.Collector.
func (l *List) Describe(out chan<- *prometheus.Desc) { out <- desc }

// Collect implements prometheus.Collector.
func (l *List) Collect(out chan<- prometheus.Metric) {
	type kind struct{ name, critical string }
	counts := make(map[kind]float64)
	for _, alarm := range l.Active() {
		counts[kind{alarm.Name, strconv.FormatBool(alarm.Critical)}]++
	}
	for k, n := range counts {
		out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, n, k.name, k.critical)
	}
}
