package waiting_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/internal/waiting"
)

// The promise is checked through a whole bridge, by TestRefusalHistories. Its histories are too small to reach the limits.

type driver struct {
	*waiting.Lines
	now      time.Time
	position uint64
}

var errRefused = errors.New("refused")

// arrive offers a message to a target that accepts only destination 0, and then makes the retries that are due.
func (d *driver) arrive(destination uint64) {
	d.position++
	switch m := (waiting.Message{Destination: destination, Position: d.position}); {
	case d.Holds(m, 0):
		d.Hold(m)
	case destination == 0:
		d.Accept(m)
	default:
		d.Refuse(m, errRefused, true, 0, d.now)
	}
	d.now = d.now.Add(time.Second)
	for m := d.Next(d.now, waiting.Progress{}); m.Position != 0; m = d.Next(d.now, waiting.Progress{}) {
		d.Refuse(m, errRefused, true, 0, d.now)
	}
}

func TestLimits(t *testing.T) {
	for name, destination := range map[string]func(i uint64) uint64{
		"messages":     func(uint64) uint64 { return 1 },
		"destinations": func(i uint64) uint64 { return i + 1 },
	} {
		for _, isOutage := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", outage ", isOutage), func(t *testing.T) {
				o := waiting.Options{Tries: 10, Window: 20, Messages: 100, Destinations: 1000}
				if name == "destinations" {
					o.Messages, o.Destinations = o.Destinations, o.Messages
				}
				d, dead := &driver{Lines: waiting.New(o), now: time.Now()}, 0
				for i := uint64(0); i < 300 && !d.IsFull(); i++ {
					if d.arrive(destination(i)); !isOutage {
						d.arrive(0)
					}
					dead, d.Dead = dead+len(d.Dead), nil
				}
				queued := len(d.List(0))
				if isOutage && (dead > 0 || queued != 110) || !isOutage && (dead+queued != 300 || queued < 100 || d.IsFull()) {
					t.Errorf("%d messages wait, and %d are dead", queued, dead)
				}
			})
		}
	}
}

// Whichever message makes the target fail, the probes reach each of the oldest ones and the newest, again and again.
func TestProbesGoRound(t *testing.T) {
	lines, now := waiting.New(waiting.Options{Tries: 3, Window: 20, Messages: 100, Destinations: 100}), time.Now()
	lines.Refuse(waiting.Message{Position: 1}, errRefused, false, 0, now)
	for position := uint64(2); position <= 9; position++ {
		lines.Hold(waiting.Message{Position: position})
	}
	now = now.Add(waiting.Pause)
	lines.Refuse(lines.Next(now, waiting.Progress{}), errRefused, false, 0, now)
	suspect := lines.Next(now, waiting.Progress{})
	var got []uint64
	for range 5 {
		probe := lines.Probe(suspect, func(position uint64) bool { return position == suspect.Position })
		got = append(got, probe.Position)
		lines.Refuse(probe, errRefused, false, 0, now)
	}
	if want := []uint64{3, 9, 1, 3, 9}; suspect.Position != 2 || !slices.Equal(got, want) {
		t.Errorf("the probes for message %d are %v, want %v for 2", suspect.Position, got, want)
	}
}

// A probe that skipped the messages after the suspect would arrive out of order without need.
func TestFirstProbeFollowsTheSuspect(t *testing.T) {
	lines, now := waiting.New(waiting.Options{Tries: 10, Window: 20, Messages: 100, Destinations: 100}), time.Now()
	lines.Refuse(waiting.Message{Position: 1}, errRefused, false, 0, now)
	for position := uint64(2); position <= 20; position++ {
		lines.Hold(waiting.Message{Position: position})
	}
	next := func() waiting.Message {
		now = now.Add(waiting.Pause)
		return lines.Next(now, waiting.Progress{})
	}
	for range 4 { // the destination is repaired, and the window grows
		lines.Accept(next())
	}
	suspect, second, third := next(), next(), next()
	lines.Halt(suspect)
	lines.Hold(second)
	lines.Hold(third)
	if probe := lines.Probe(suspect, func(position uint64) bool { return position == suspect.Position }); probe.Position != suspect.Position+1 {
		t.Errorf("the probe for message %d is %d", suspect.Position, probe.Position)
	}
}
