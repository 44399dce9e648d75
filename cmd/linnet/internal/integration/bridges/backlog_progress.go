package bridges

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/integration/sites"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// backlogInterval is the time between two samples. It is also how long a message must be queued to count as a backlog, so
// that a site that keeps up sends no reports.
const backlogInterval = 10 * time.Second

// backlogs holds the recent samples of each bridge that is forwarding a backlog.
type backlogs struct {
	mu      sync.Mutex
	samples map[string]lag
}

// WatchBacklogs measures the progress of the bridges, and has the MQTT bridges report it and the active alarms to their
// remote brokers, until stop is called.
func (set *Set) WatchBacklogs(alarms func() []apitypes.Alarm) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for set.sampleBacklogs(alarms); retry.Tick(ctx.Done(), backlogInterval); {
			set.sampleBacklogs(alarms)
		}
	})
	return func() {
		cancel()
		watcher.Wait()
	}
}

func (set *Set) sampleBacklogs(alarms func() []apitypes.Alarm) {
	names, next := sync.OnceValue(func() []string { return alarmNames(alarms()) }), map[string]lag{}
	for _, b := range set.running() {
		m := &b.config.MQTT
		report := apitypes.SiteReport{OnDemand: m.Start == "lazy"}
		for _, queue := range []*bridge.Bridge{b.hook.Priority(), b.hook} { // the progress is that of the last to finish
			if queue == nil {
				continue
			}
			if s := queue.Status(); hasBacklog(&s) {
				next[s.Name] = set.backlogs.of(s.Name).after(&s)
				report.Queued += int64(s.Waiting)
				report.QueuedBytes += s.WaitingBytes
				report.BacklogProgress = next[s.Name].progress()
			}
		}
		if target, ok := b.hook.Options().Target.(*watchedTarget); ok && m.State != "here" && m.State != "off" && m.StateTopic == "" {
			report.Alarms = names()
			target.Report(sites.Properties(&report))
		}
	}
	set.backlogs.mu.Lock()
	defer set.backlogs.mu.Unlock()
	set.backlogs.samples = next
}

func hasBacklog(s *bridge.Status) bool {
	return s.Waiting > 0 && time.Since(s.Oldest) >= backlogInterval
}

func alarmNames(active []apitypes.Alarm) (names []string) {
	for i := range active {
		if a := &active[i]; a.MutedUntil.IsZero() && !slices.Contains(names, a.Name) {
			names = append(names, a.Name)
		}
	}
	return names
}

func (b *backlogs) of(name string) lag {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.samples[name]
}

// progressOf returns the progress of a bridge, unless its backlog has ended or stopped since the last sample.
func (b *backlogs) progressOf(one *apitypes.Bridge) apitypes.BacklogProgress {
	if one.Waiting == 0 || !one.Connected || one.Paused {
		return apitypes.BacklogProgress{}
	}
	return b.of(one.Name).progress()
}

// progress compares the last sample with the first.
func (l lag) progress() (p apitypes.BacklogProgress) {
	if len(l) < 2 {
		return p
	}
	first, last := l[0], l[len(l)-1]
	if last.forwarded <= first.forwarded { // a reload may have reset the count
		return p
	}
	seconds := last.at.Sub(first.at).Seconds()
	p.BacklogRate = math.Ceil(float64(last.forwarded-first.forwarded)/seconds*10) / 10
	if shrunk := min(first.queued-last.queued, last.forwarded-first.forwarded); shrunk > 0 { // a purge is no progress
		p.RemainingSeconds = int64(math.Ceil(float64(last.queued) / float64(shrunk) * seconds))
	}
	return p
}
