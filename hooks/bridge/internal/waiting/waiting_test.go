package waiting_test

import (
	"errors"
	"fmt"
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

// Otherwise a bad message behind a poison message would hide the valid ones from every round of probes.
func TestProbesPassRefusedOnes(t *testing.T) {
	lines, now := waiting.New(waiting.Options{Tries: 10, Window: 20, Messages: 100, Destinations: 100}), time.Now()
	lines.Refuse(waiting.Message{Position: 1}, errRefused, false, 0, now)
	lines.Hold(waiting.Message{Position: 2})
	lines.Hold(waiting.Message{Position: 3})
	suspect := lines.Next(now.Add(waiting.Pause), waiting.Progress{})
	bad, valid := lines.Probe(suspect), lines.Probe(suspect)
	if lines.Refuse(bad, errRefused, false, 0, now); valid.Position != 3 || lines.Holds(valid, 0) {
		t.Errorf("probe %d is held back", valid.Position)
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
	if probe := lines.Probe(suspect); probe.Position != suspect.Position+1 {
		t.Errorf("the probe for message %d is %d", suspect.Position, probe.Position)
	}
}
