package store

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestConnackWaitsOnlyForWhatMustSurviveACrash(t *testing.T) {
	will := func(pk *packets.Connect) { pk.WillFlag, pk.Will = true, packets.Will{Topic: "will"} }
	expires := func(pk *packets.Connect) { pk.Properties.SessionExpiryInterval = 3600 }
	var deposed atomic.Bool
	for _, tt := range []struct {
		name          string
		first, second func(*packets.Connect)
		between       func(*testkit.Scenario)
		unchanged     bool
	}{
		{name: "nothing has changed", unchanged: true},
		{name: "a takeover", between: func(sc *testkit.Scenario) { sc.ConnectForever(nil) }, unchanged: true},
		{name: "a new Will", second: will},
		{name: "the same Will", first: will, second: will},
		{name: "a canceled Will", first: will},
		{name: "the session was expiring", first: expires, second: expires},
		{name: "another expiry", second: expires},
		{name: "a username", second: func(pk *packets.Connect) { pk.UsernameFlag, pk.Username = true, "owner" }},
		{name: "another version", second: func(pk *packets.Connect) { *pk = *testkit.DurableConnect(packets.V311, "c") }},
		{name: "Clean Start", second: func(pk *packets.Connect) { pk.CleanStart = true }},
		{name: "a queued message", between: func(sc *testkit.Scenario) { sc.MustPublish("t", "x", 1) }},
		{name: "a restart", between: func(sc *testkit.Scenario) { sc.Crash() }},
		{name: "a failed commit", between: func(sc *testkit.Scenario) { sc.FailNow(kv.ErrNoSpace); sc.Fail(nil) }},
		{name: "a repair", between: func(sc *testkit.Scenario) { sc.FailNow(testkit.ErrDisk); sc.Fail(nil); testkit.Advance(time.Minute) }},
		{name: "a lost lease", between: func(*testkit.Scenario) { deposed.Store(true) }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				deposed.Store(false)
				sc := testkit.NewScenarioWith(t, packets.V5, &mqtt.Options{Lease: func() bool { return !deposed.Load() }})
				sc.SubscribeAndLeave(tt.first)
				if tt.between != nil {
					tt.between(sc)
				}
				sc.ExpectSync(!tt.unchanged, func() { sc.ConnectForever(tt.second) })
			})
		})
	}
}

func TestSubackWaitsOnlyForWhatMustSurviveACrash(t *testing.T) {
	same := packets.Subscription{Filter: "t", QoS: 1}
	for _, tt := range []struct {
		name, retained string
		sub            packets.Subscription
		ids            []uint32
		waits          bool
	}{
		{name: "the same", retained: "other", sub: same},
		{name: "a retained message is due", retained: "t", sub: same, waits: true},
		{name: "an identifier", retained: "other", sub: same, ids: []uint32{1}, waits: true},
		{name: "another filter", retained: "other", sub: packets.Subscription{Filter: "u", QoS: 1}, waits: true},
		{name: "another QoS", retained: "other", sub: packets.Subscription{Filter: "t", QoS: 2}, waits: true},
		{name: "another option", retained: "other", sub: packets.Subscription{Filter: "t", QoS: 1, NoLocal: true}, waits: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sc := testkit.NewScenario(t, packets.V5)
				sc.Offline("c", "t", 1)
				c := sc.ConnectDurable("c")
				testkit.Publish(t, sc.Server, tt.retained, "x", 1, true)
				if tt.retained == "t" {
					c.Message()
				}
				sc.ExpectSync(tt.waits, func() { c.SubscribeWith(packets.Properties{SubscriptionIDs: tt.ids}, tt.sub) })
			})
		})
	}
}

// The server crashes before it has written anything about the new connection, or just after it has stored a message.
func TestCrashAfterAReconnectThatDidNotWait(t *testing.T) {
	testkit.OverVersions(t, func(t *testing.T, v packets.Version) {
		for _, sent := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				sc := testkit.NewScenario(t, v)
				sc.SubscribeAndLeave(nil)
				resume := sc.Stop()
				c := sc.ConnectForever(nil)
				c.Subscribe("t", 1)
				resume()
				if sent {
					sc.MustPublish("t", "x", 1)
					testkit.IsPublish(t, mqtttest.Expect[*packets.Publish](c), "x", 1, false)
				}
				sc.Crash()
				if !sent {
					sc.MustPublish("t", "x", 1)
				}
				testkit.IsPublish(t, mqtttest.Expect[*packets.Publish](sc.ConnectForever(nil)), "x", 1, sent)
			})
		}
	})
}

// Messages would otherwise be sent while the store has the session as offline, and be resent without DUP after a crash.
func TestClientIsDisconnectedIfItsReconnectCannotBeStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		sc.SubscribeAndLeave(nil)
		sc.Fail(testkit.ErrDisk)
		c := sc.ConnectForever(nil)
		c.ExpectDisconnect(packets.ErrUnspecified)
	})
}
