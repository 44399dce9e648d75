package crash

import (
	"slices"
	"testing"
)

// After a crash, the stored copy of a message that was published twice may be queued behind the mute client's
// full window. It must still arrive, and no other message may be late.
func TestRedeliveryBehindFullWindow(t *testing.T) {
	t.Parallel()
	others := func(count int) (events []Event) {
		for n := 2; n < 2+count; n++ {
			events = slices.Concat(events, published(n, 1), got(n, 1))
		}
		return events
	}
	twice := func(qos byte) []Event {
		lost := []Event{{Kind: ConnectionEnded, Client: "p", Conn: 2}}
		ack := with(func(e *Event) { e.Conn = 3 }, acked(1, qos))
		return slices.Concat(sent(1, qos), got(1, qos), lost, sentAgain(1, qos), ack)
	}
	reconnect := slices.Concat(ended("s"), back(true))
	crash, full := slices.Concat(restarted(), reconnect), others(muteMaximum)
	room := answered(2, PubackSent)
	secondCopy := with(func(e *Event) { e.ID = 50 }, got(1, 1))
	for _, tt := range []struct {
		name      string
		history   [][]Event
		forgotten bool // at the last event
	}{
		{"arrives once there is room", [][]Event{twice(1), crash, full, waited(), waited(), room, secondCopy, drained()}, false},
		{"never arrives", [][]Event{twice(1), crash, full, waited(), drained()}, true},
		{"does not arrive once there is room", [][]Event{twice(1), crash, full, waited(), room, waited()}, true},
		{"window not full", [][]Event{twice(1), crash, others(muteMaximum - 1), waited()}, true},
		{"no crash", [][]Event{twice(1), reconnect, full, waited()}, true},
		{"no crash since the last delivery", [][]Event{twice(1), crash, secondCopy, reconnect, full, waited()}, true},
		{"published once", [][]Event{published(1, 1), got(1, 1), crash, full, waited()}, true},
		{"both copies were in flight", [][]Event{twice(1), secondCopy, crash, full, waited()}, true},
		{"QoS 2", [][]Event{twice(2), crash, full, waited()}, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			events := slices.Concat(connected("s", true, true, false), subscribed("a/x", 2), slices.Concat(tt.history...))
			found := Check(events)
			ok := len(found) == 0
			if tt.forgotten {
				ok = len(found) == 1 && found[0].Rule == Forgotten && found[0].Message == Message{"p", 1} && found[0].Seq == len(events)
			}
			if !ok {
				t.Errorf("found %v in %d events, want forgotten = %t", found, len(events), tt.forgotten)
			}
		})
	}
}

// The client's SUBSCRIBE is unanswered, so the publisher's acknowledged copy need not have been queued for it.
func TestRedeliveryWithAnUncertainSubscription(t *testing.T) {
	t.Parallel()
	lost := []Event{{Kind: ConnectionEnded, Client: "p", Conn: 2}}
	twice := slices.Concat(sent(1, 1), got(1, 1), lost, sentAgain(1, 1), with(func(e *Event) { e.Conn = 3 }, acked(1, 1)))
	reconnect := slices.Concat(ended("s"), back(true))
	for name, tt := range map[string]struct {
		history   []Event
		forgotten bool
	}{
		"published twice": {slices.Concat(twice, restarted(), reconnect), false},
		"published once":  {slices.Concat(published(1, 1), got(1, 1), restarted(), reconnect), true},
		"no crash":        {slices.Concat(twice, reconnect), true},
	} {
		found := Check(slices.Concat(connected("s", true, true, false), subscribed("a/x", 2)[:1], tt.history, drained()))
		if isForgotten := slices.ContainsFunc(found, func(v Violation) bool { return v.Rule == Forgotten }); isForgotten != tt.forgotten {
			t.Errorf("%s: found %v", name, found)
		}
	}
}

// A PUBREL takes the place of a resend only after a restart, and only for a retained message that was outdated when it arrived.
func TestReleaseOfAReplacedValue(t *testing.T) {
	t.Parallel()
	old, replacement, download := kept(1, false, true), kept(2, false, false), gotRetained(1, 2)
	reconnect := slices.Concat(ended("s"), back(true))
	crash := slices.Concat(restarted(), reconnect)
	for name, tt := range map[string]struct {
		history   []Event
		forgotten bool
	}{
		"released":       {slices.Concat(old, replacement, download, crash, released(1)), false},
		"not released":   {slices.Concat(old, replacement, download, crash), true},
		"no crash":       {slices.Concat(old, replacement, download, reconnect, released(1)), true},
		"replaced later": {slices.Concat(old, download, replacement, crash, released(1)), true},
		"not replaced":   {slices.Concat(old, download, crash, released(1)), true},
		"live message": {slices.Concat(
			old, replacement, with(func(e *Event) { e.Retain = false }, gotRetained(1, 2)), crash, released(1)), true},
	} {
		found := Check(slices.Concat(connected("s", true, true, false), tt.history, drained()))
		if isForgotten := slices.ContainsFunc(found, func(v Violation) bool { return v.Rule == Forgotten }); isForgotten != tt.forgotten {
			t.Errorf("%s: found %v", name, found)
		}
	}
}
