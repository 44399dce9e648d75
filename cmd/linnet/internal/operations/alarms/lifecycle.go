package alarms

import (
	"slices"
	"time"

	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const (
	// An alarm flaps once it has returned flapReturns times, each within flapPeriod of its last end. Its resolution is
	// then notified only after flapPeriod, so that its further returns are no news.
	flapReturns = 2
	flapPeriod  = time.Hour
	flapNotice  = ". This alarm keeps returning, so it is reported as resolved only after an hour without it"

	maxPast  = 200    // cleared alarms, but the last one of each subject stays for flapPeriod
	maxEnded = 20_000 // cleared alarms in all
)

// entry is an alarm in the list, or a change of one in an outbox. Its JSON is a storage format.
type entry struct {
	apitypes.Alarm
	Over    bool `json:"over,omitzero"`     // the problem has been gone for clearDelay
	Returns int  `json:"returns,omitzero"`  // up to flapReturns
	EndHeld bool `json:"end_held,omitzero"` // the alarm is over, but the channels have not been told

	id uint64 // orders the records in the store; 0 until the entry is first saved
}

// identity is what the occurrences of an alarm have in common.
type identity struct{ name, subject string }

func identityOf(a *apitypes.Alarm) identity { return identity{a.Name, a.Subject} }

// reconcile updates the list from the problems found, and reports whether any alarm began or ended. l.mu must be held.
func (l *List) reconcile(found []apitypes.Alarm, now time.Time) (changed bool) {
	changed = l.applyMutes(now)
	latest := make(map[identity]int, len(l.All))
	for i := range l.All {
		id := identityOf(&l.All[i].Alarm)
		if other, ok := latest[id]; !ok || l.All[other].Over {
			latest[id] = i
		}
	}
	stillActive := make([]bool, len(l.All), len(l.All)+len(found))
	for _, alarm := range found {
		alarm.Subject, alarm.Text = textfile.Excerpt(alarm.Subject, maxTextBytes), textfile.Excerpt(alarm.Text, maxTextBytes)
		alarm.MutedUntil = l.mutedUntil(&alarm)
		reason, ended := alarm.EndReason, alarm.Ended
		alarm.EndReason, alarm.Ended = "", time.Time{}
		i, known := latest[identityOf(&alarm)]
		switch isNew := !known || l.All[i].Over; {
		case isNew && reason == apitypes.AlarmWithdrawn:
			continue
		case isNew:
			previous := new(entry)
			if known {
				previous = &l.All[i]
			}
			e := l.begin(alarm, previous, now)
			i, changed = len(l.All), true
			l.All, stillActive, latest[identityOf(&alarm)] = append(l.All, e), append(stillActive, false), i
		case reason == "" || ended.After(l.All[i].Ended):
			changed = l.update(&l.All[i], alarm) || changed
		}
		l.All[i].EndReason, stillActive[i] = reason, reason == ""
	}
	for i := range l.All {
		if !stillActive[i] {
			changed = l.advanceEnd(&l.All[i], now) || changed
		}
	}
	l.prune(latest, now)
	return changed
}

// begin announces a new alarm, and returns its entry. previous is the alarm's last occurrence, or empty.
func (l *List) begin(alarm apitypes.Alarm, previous *entry, now time.Time) entry {
	alarm.Since = now
	l.log.Warn("alarm", "name", alarm.Name, "subject", alarm.Subject, "text", alarm.Text, "help", alarm.Help)
	e := entry{Alarm: alarm}
	if now.Sub(previous.Ended).Abs() < flapPeriod && endReason(&previous.Alarm) == apitypes.AlarmResolved {
		e.Returns = min(previous.Returns+1, flapReturns)
	}
	isKnownAsActive := previous.EndHeld && previous.Returns == flapReturns && e.Returns == flapReturns
	if isKnownAsActive && (previous.Critical || !alarm.Critical) {
		previous.EndHeld = false
		return e
	}
	l.releaseEnd(previous)
	if e.Returns == flapReturns {
		alarm.Help += flapNotice
	}
	l.enqueue(alarm)
	return e
}

// update applies a new report to an alarm that is not over, and reports whether more than its wording has changed.
func (l *List) update(e *entry, alarm apitypes.Alarm) (changed bool) {
	alarm.Since = e.Since
	escalates := alarm.Critical && !e.Critical
	if escalates {
		l.log.Warn("alarm escalated to critical", "name", alarm.Name, "subject", alarm.Subject, "text", alarm.Text, "help", alarm.Help)
	}
	if wasUnmuted := !e.MutedUntil.IsZero() && alarm.MutedUntil.IsZero(); escalates || wasUnmuted { // while the problem was gone
		l.enqueue(alarm)
	}
	changed = !e.Ended.IsZero() || e.Critical != alarm.Critical
	e.Alarm = alarm
	return changed
}

// advanceEnd takes the next step for an alarm whose problem is gone, and reports whether the alarm has just ended.
func (l *List) advanceEnd(e *entry, now time.Time) (ended bool) {
	if e.Ended.IsZero() {
		e.Ended = now
		if e.Name == "rule_alarm" && e.EndReason == "" { // its absence does not show that the problem is gone
			e.EndReason = apitypes.AlarmWithdrawn
		}
		return true
	}
	gone := now.Sub(e.Ended).Abs() // the clock may have been set back
	if !e.Over && gone >= clearDelay {
		e.Over, e.EndHeld, l.unsaved = true, e.MutedUntil.IsZero(), true
		l.log.Info("alarm cleared", "name", e.Name, "subject", e.Subject, "lasted", max(0, e.Ended.Sub(e.Since)).Round(time.Second), "reason", endReason(&e.Alarm))
	}
	if e.Returns < flapReturns || gone >= flapPeriod || endReason(&e.Alarm) != apitypes.AlarmResolved {
		l.releaseEnd(e)
	}
	return false
}

// releaseEnd notifies the end of an alarm, if that is still owed.
func (l *List) releaseEnd(e *entry) {
	if e.EndHeld {
		e.EndHeld = false
		l.enqueue(e.Alarm)
	}
}

// prune deletes the oldest cleared alarms beyond maxPast and maxEnded.
func (l *List) prune(latest map[identity]int, now time.Time) {
	cleared := 0
	for i := range l.All {
		if l.All[i].Over {
			cleared++
		}
	}
	deleteOldest := func(limit int, isExempt func(i int) bool) {
		for i := 0; i < len(l.All) && cleared > limit; i++ {
			if e := &l.All[i]; e.Over && !isExempt(i) {
				l.releaseEnd(e)
				*e, l.unsaved = entry{}, true
				cleared--
			}
		}
	}
	deleteOldest(maxPast, func(i int) bool {
		e := &l.All[i]
		return now.Sub(e.Ended).Abs() < flapPeriod && latest[identityOf(&e.Alarm)] == i
	})
	deleteOldest(maxEnded, func(int) bool { return false })
	l.All = slices.DeleteFunc(l.All, func(e entry) bool { return e.Since.IsZero() })
}
