package alarms

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/rest/apitypes"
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

	samples []connectionSample
	due     time.Time // when the current fall raises the alarm; zero if there is none
}

type connectionSample struct {
	at              time.Time
	connected, lost int64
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

func (t *connectionTrend) update(connected int64) []apitypes.Alarm {
	now, lost := time.Now(), t.lost.Load()
	t.samples = slices.DeleteFunc(t.samples, func(s connectionSample) bool { return now.Sub(s.at) > steadyPeriod+fallPeriod })
	t.samples = append(t.samples, connectionSample{now, connected, lost})
	if usual := t.usual.Load(); !t.due.IsZero() && 2*connected < usual && now.Sub(t.due) < fallDuration {
		if now.Before(t.due) {
			return nil
		}
		return []apitypes.Alarm{{
			Name: fallAlarm, Text: fmt.Sprintf("the number of connected clients has fallen from %d to %d", usual, connected),
			Help: "check the network between the clients and the broker; linnet connections shows how they disconnected",
		}}
	}
	if !t.due.IsZero() { // an outage or restart has ended, and its low numbers would hide the next one
		t.samples = []connectionSample{{now, min(connected, t.usual.Load()), lost}}
	}
	usual, lostBefore := t.samples[0].connected, t.samples[0].lost
	for _, s := range t.samples {
		if now.Sub(s.at) >= fallPeriod {
			usual, lostBefore = min(usual, s.connected), s.lost
		}
	}
	if t.due = (time.Time{}); usual >= minFleet && 2*connected < usual && 2*(lost-lostBefore) > usual {
		t.due = now.Add(fallDelay)
	} else {
		usual = min(usual, connected)
	}
	t.usual.Store(usual)
	return nil
}
