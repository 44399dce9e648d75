package crash

import (
	"slices"
	"testing"
)

func TestOnlyUnansweredMessagesAreRepeatedByANode(t *testing.T) {
	t.Parallel()
	publisher := func(conn int, durable bool) []Event {
		return []Event{{Kind: ConnectSent, Client: "p", Conn: conn, Clean: true, Durable: durable}, {Kind: ConnackReceived, Client: "p", Conn: conn}}
	}
	durable, elected, left := publisher(2, true), []Event{{Kind: LeaderElected}}, []Event{{Kind: ConnectionEnded, Client: "p", Conn: 2}}
	for qos, rule := range map[byte]Rule{1: ResentAsNew, 2: DeliveredTwice} {
		for name, tt := range map[string]struct {
			events  [][]Event
			allowed bool
		}{
			"unanswered at an election":   {[][]Event{durable, sent(2, qos), elected}, true},
			"its publisher has left":      {[][]Event{durable, sent(2, qos), left, elected}, true},
			"sent to the former leader":   {[][]Event{durable, sent(1, qos), elected, acked(1, qos), sent(2, qos)}, true},
			"a fault without an election": {[][]Event{durable, sent(2, qos), restarted()}, false},
			"answered before":             {[][]Event{durable, published(2, qos), elected}, false},
			"sent to the new leader":      {[][]Event{durable, elected, published(1, qos), sent(2, qos)}, false},
			"connected afterward":         {[][]Event{elected, durable, sent(2, qos)}, false},
			"taken over before":           {[][]Event{durable, sent(2, qos), publisher(3, true), elected}, false},
			"a clean session":             {[][]Event{publisher(2, false), sent(2, qos), elected}, false},
		} {
			c := NewChecker()
			c.Refusals = true
			for _, e := range slices.Concat(connected("s", true, true, false), subscribed("a/+", 1), ended("s"), slices.Concat(tt.events...), back(true), got(2, 1), got(2, 1)) {
				c.Add(e)
			}
			if found := c.Violations(); tt.allowed != (len(found) == 0) || len(found) > 0 && found[0].Rule != rule {
				t.Errorf("%s, QoS %d: found %v", name, qos, found)
			}
		}
	}
}

func TestResumedConnectionGetsADeliveryOnceMore(t *testing.T) {
	t.Parallel()
	elected := []Event{{Kind: LeaderElected}}
	for name, tt := range map[string]struct {
		events     [][]Event
		violations int
	}{
		"once":                     {[][]Event{got(1, 1), elected, got(1, 1)}, 0},
		"twice":                    {[][]Event{got(1, 1), elected, got(1, 1), got(1, 1)}, 1},
		"of an earlier connection": {[][]Event{got(1, 1), ended("s"), back(true), elected, got(1, 1)}, 1},
		"with QoS 2":               {[][]Event{got(1, 2), released(1), elected, got(1, 2)}, 1},
	} {
		found := Check(slices.Concat(connected("s", true, true, false), subscribed("a/+", 2), published(1, 2), slices.Concat(tt.events...)))
		if len(found) != tt.violations {
			t.Errorf("%s: found %v", name, found)
		}
	}
}
