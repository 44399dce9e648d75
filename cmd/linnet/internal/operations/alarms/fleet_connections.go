package alarms

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/rest"
)

const (
	fallAlarm    = "connections_fell"
	minFleet     = 5
	steadyPeriod = 5 * time.Minute
	fallPeriod   = 2 * time.Minute // Keep Alive timeouts spread a network failure over about this time
	fallDelay    = time.Minute
	restartDelay = 3 * time.Minute // Paho waits up to two minutes between attempts
	fallDuration = time.Hour       // after this, the lower number is the usual one
)

// connectionTrend detects the loss of more than half of the usual connections.
type connectionTrend struct {
	lost  atomic.Int64 // lasting connections that ended without DISCONNECT
	usual atomic.Int64 // the lowest number during the steadyPeriod before the last fallPeriod

	// For a fleet that is too new to have a usual number.
	firstLogins atomic.Int64 // logins of clients that were not known
	lostActive  atomic.Int64 // like lost, but the wait for a Keep Alive timeout does not make a connection last

	samples []connectionSample
	due     time.Time // when the current fall raises the alarm; zero if there is none
}

type connectionSample struct {
	at                      time.Time
	connected, lost         int64
	firstLogins, lostActive int64
}

// resume expects the clients of the previous run to return. If that run has raised the alarm, it continues until they do.
func (t *connectionTrend) resume(usual int64, isRaised bool) {
	if usual < minFleet {
		return
	}
	t.usual.Store(usual)
	t.due = time.Now().Add(restartDelay)
	if isRaised {
		t.due = time.Now()
	}
}

func (t *connectionTrend) update(connected int64) []rest.Alarm {
	now, lost := time.Now(), t.lost.Load()
	t.samples = slices.DeleteFunc(t.samples, func(s connectionSample) bool { return now.Sub(s.at) > steadyPeriod+fallPeriod })
	latest := connectionSample{now, connected, lost, t.firstLogins.Load(), t.lostActive.Load()}
	t.samples = append(t.samples, latest)
	if usual := t.usual.Load(); !t.due.IsZero() && 2*connected < usual && now.Sub(t.due) < fallDuration {
		if now.Before(t.due) {
			return nil
		}
		return []rest.Alarm{{
			Name: fallAlarm, Text: fmt.Sprintf("the number of connected clients has fallen from %d to %d", usual, connected),
			Help: "check the network between the clients and the broker; linnet connections shows how they disconnected",
		}}
	}
	if !t.due.IsZero() { // an outage or restart has ended, and its low numbers would hide the next one
		latest.connected = min(connected, t.usual.Load())
		t.samples = []connectionSample{latest}
	}
	usual, lostBefore := t.samples[0].connected, t.samples[0].lost
	for _, s := range t.samples {
		if now.Sub(s.at) >= fallPeriod {
			usual, lostBefore = min(usual, s.connected), s.lost
		}
	}
	if usual < minFleet {
		usual = max(usual, t.lostNewFleet())
	}
	if t.due = (time.Time{}); usual >= minFleet && 2*connected < usual && 2*(lost-lostBefore) > usual {
		t.due = now.Add(fallDelay)
	} else {
		usual = min(usual, connected)
	}
	t.usual.Store(usual)
	return nil
}

// lostNewFleet returns the recent peak of connections if most were of new clients and have been lost, and otherwise 0.
// A benchmark has one username and address, so only its first client is new. A recurring job is new only once.
func (t *connectionTrend) lostNewFleet() (peak int64) {
	oldest, latest := t.samples[0], t.samples[len(t.samples)-1]
	for _, s := range t.samples {
		if latest.at.Sub(s.at) <= fallPeriod {
			peak = max(peak, s.connected)
		}
	}
	areNew := 2*(latest.firstLogins-oldest.firstLogins) > peak
	areLost := 2*(latest.lostActive-oldest.lostActive) > peak && 2*latest.connected < peak
	if areNew && areLost {
		return peak
	}
	return 0
}
