package mqtt_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestOnlyTheCommitsOfABusyFleetAreHeld(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name           string
		devices        int
		gap            time.Duration
		disabled, held bool
	}{
		{name: "a fleet", devices: 60, gap: time.Millisecond, held: true},
		{name: "batching disabled", devices: 60, gap: time.Millisecond, disabled: true},
		{name: "a home", devices: 20, gap: 10 * time.Millisecond},
		{name: "active publishers", devices: 10, gap: time.Millisecond},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				sc := testkit.NewScenarioWith(t, packets.V5, &mqtt.Options{DisableBatching: tt.disabled})
				sc.Offline("sub", "t", 1)
				var devices []*mqtttest.Client
				for i := range tt.devices {
					devices = append(devices, sc.ConnectClean(fmt.Sprint(i)))
				}
				for n := range 360 {
					d := devices[n%len(devices)]
					if n >= len(devices) {
						mqtttest.Expect[*packets.Puback](d)
					}
					d.Send(&packets.Publish{Topic: "t", QoS: 1, PacketID: 1})
					testkit.Advance(tt.gap)
				}
				testkit.Advance(5 * time.Millisecond)
				mqtttest.Expect[*packets.Puback](devices[0])
				for i, held := range []bool{tt.held, false} { // it then waits for each PUBACK
					began := time.Now()
					devices[0].Publish("t", "x", 1, false)
					if took := time.Since(began); took > 0 != held || took > 4*time.Millisecond {
						t.Errorf("PUBACK %d took %v", i, took)
					}
				}
			})
		})
	}
}

// A home's devices publish to one durable receiver, whose speed changes.
func TestOnlyAQuickReceiverIsWaitedFor(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for _, tt := range []struct {
		name         string
		options      mqtt.Options
		group, rule  bool
		pause, reply time.Duration
		skips        bool
	}{
		{name: "quick", pause: time.Second, reply: ms, skips: true},
		{name: "a gateway's 100 per second", pause: 10 * ms, reply: ms, skips: true},
		{name: "a consumer group", group: true, pause: time.Second, reply: ms, skips: true},
		{name: "without syncs", options: mqtt.Options{Durability: mqtt.DurabilityOS}, pause: time.Second, reply: ms, skips: true},
		{name: "a rule on outcomes", rule: true, pause: time.Second, reply: ms},
		{name: "distant", pause: time.Second, reply: 20 * ms},
		{name: "a publisher that does not pause", reply: ms},
		{name: "batching disabled", options: mqtt.Options{DisableBatching: true}, pause: time.Second, reply: ms},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				filter, hooks := "cmd/t", []any{}
				if tt.group {
					filter, hooks = "$share/g/cmd/t", []any{&testkit.GroupDeclaration{Name: "g", Options: mqtt.ConsumerGroupOptions{Filter: "cmd/t"}}}
				}
				if tt.rule {
					hooks = append(hooks, receiptRule(t))
				}
				sc := testkit.NewScenarioWith(t, packets.V5, &tt.options, hooks...)
				pub, sub := sc.ConnectClean("pub"), sc.ConnectDurable("sub")
				sub.Subscribe(filter, 1)
				// exchange returns how long the publisher has waited.
				exchange := func(reply time.Duration) time.Duration {
					testkit.Advance(tt.pause)
					began := time.Now()
					pub.Send(&packets.Publish{Topic: "cmd/t", QoS: 1, PacketID: 1})
					id, acknowledged := mqtttest.Expect[*packets.Publish](sub).PacketID, make(chan struct{})
					time.AfterFunc(reply, func() { sub.Send(&packets.Puback{PacketID: id}); close(acknowledged) })
					mqtttest.Expect[*packets.Puback](pub)
					defer func() { <-acknowledged; synctest.Wait() }()
					return time.Since(began)
				}
				for range 5 {
					exchange(tt.reply)
				}
				before := sc.Stats().WritesSkipped
				for range 6 {
					if waited := exchange(tt.reply); (waited == tt.reply) != tt.skips || (waited == 0) == tt.skips {
						t.Errorf("the publisher has waited for %v", waited)
					}
				}
				if skipped := sc.Stats().WritesSkipped - before; (skipped == 6) != tt.skips || (skipped == 0) == tt.skips {
					t.Errorf("%d of 6 writes were skipped", skipped)
				}
				if first, second := exchange(20*ms), exchange(20*ms); first > 4*ms || second > 0 {
					t.Errorf("a receiver that has become slow delays publishers by %v, and then by %v", first, second)
				}
				sc.ExpectAccounted()
			})
		})
	}
}

// receiptRule returns a rule that publishes a receipt for each acknowledged command.
func receiptRule(t *testing.T) *rules.Hook {
	t.Helper()
	target, err := rules.NewPublisher(rules.PublisherOptions{Rule: "r", Topic: "receipts", QoS: 1})
	if err != nil {
		t.Fatal(err)
	}
	hook, err := rules.NewHook(rules.HookOptions{Name: "r", Filters: []string{"cmd/#"}, Events: []string{"acknowledged"}, Target: target})
	if err != nil {
		t.Fatal(err)
	}
	return hook
}

// holding returns a server that holds every commit that it can.
func holding(t *testing.T, opts *mqtt.Options) *testkit.Scenario {
	t.Helper()
	sc := testkit.NewScenarioWith(t, packets.V5, opts)
	mqtt.ForceHolding(sc.Server.Server, socket.BatchingAlways)
	return sc
}

func TestHeldCommitIsReleased(t *testing.T) {
	t.Parallel()
	for name, event := range map[string]func(*testkit.Scenario, *mqtttest.Client){
		"time":            func(*testkit.Scenario, *mqtttest.Client) { testkit.Advance(4 * time.Millisecond) },
		"next packet":     func(_ *testkit.Scenario, pub *mqtttest.Client) { pub.Send(&packets.Pingreq{}) },
		"close":           func(_ *testkit.Scenario, pub *mqtttest.Client) { pub.Close() },
		"takeover":        func(sc *testkit.Scenario, _ *mqtttest.Client) { sc.ConnectClean("pub") },
		"another message": func(sc *testkit.Scenario, _ *mqtttest.Client) { sc.MustPublish("other", "y", 1) },
		"a new session":   func(sc *testkit.Scenario, _ *mqtttest.Client) { sc.ConnectDurable("new") },
		"session's end":   func(sc *testkit.Scenario, _ *mqtttest.Client) { sc.MustEndSession("other") },
		"shutdown":        func(sc *testkit.Scenario, _ *mqtttest.Client) { sc.StopServer() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				sc := holding(t, nil)
				sc.Offline("other", "other", 1)
				sub, pub := sc.ConnectDurable("sub"), sc.ConnectClean("pub")
				sub.Subscribe("t", 1)
				pub.Send(&packets.Publish{Topic: "t", Payload: []byte("x"), QoS: 1, PacketID: 1})
				mqtttest.Expect[*packets.Publish](sub)
				if synctest.Wait(); sc.Count(t, 'q') != 0 {
					t.Fatal("the commit was not held, or the delivery waited for it")
				}
				event(sc, pub)
				synctest.Wait()
				sc.Crash()
				sc.Expect("sub", "x")
			})
		})
	}
}

func TestOnlyAnAcknowledgedMessageSkipsItsWrite(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name                                       string
		code                                       packets.Code
		silent, retain, second, deposed, isSkipped bool
	}{
		{name: "acknowledged", isSkipped: true},
		{name: "not acknowledged", silent: true},
		{name: "rejected", code: packets.ErrUnspecified},
		{name: "retained", retain: true},
		{name: "a second receiver", second: true},
		{name: "the lease is lost", deposed: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var deposed atomic.Bool
				sc := holding(t, &mqtt.Options{Lease: func() bool { return !deposed.Load() }})
				if tt.second {
					sc.Offline("second", "t", 1)
				}
				pub, sub := sc.ConnectClean("pub"), sc.ConnectDurable("sub")
				sub.Subscribe("t", 1)
				before := sc.Syncs.Load()
				deposed.Store(tt.deposed)
				pub.Send(&packets.Publish{Topic: "t", Payload: []byte("x"), QoS: 1, PacketID: 1, Retain: tt.retain})
				if pk := mqtttest.Expect[*packets.Publish](sub); !tt.silent {
					sub.Send(&packets.Puback{PacketID: pk.PacketID, Code: tt.code})
				}
				ack := mqtttest.Expect[*packets.Puback](pub)
				if syncs, stored := sc.Syncs.Load()-before, sc.Count(t, 'q'); ack.Code.Failed() || syncs == 0 != tt.isSkipped || stored == 0 != tt.isSkipped {
					t.Errorf("PUBACK %v after %d syncs, with %d stored deliveries", ack.Code, syncs, stored)
				}
				if s := sc.Stats(); s.WritesBatched != 1 || s.WritesSkipped == 1 != tt.isSkipped {
					t.Errorf("%d writes are counted as batched, and %d as skipped", s.WritesBatched, s.WritesSkipped)
				}
				sc.ExpectAccounted()
			})
		})
	}
}

// With SyncDelay, a message is delivered at once, and acknowledged within the delay but never before it is stored.
func TestSyncDelay(t *testing.T) {
	t.Parallel()
	const delay, devices, rounds = time.Second, 10, 5
	for _, tt := range []struct {
		name    string
		options mqtt.Options
		shares  bool
	}{
		{name: "by default"},
		{name: "with a delay", options: mqtt.Options{SyncDelay: delay}, shares: true},
		{name: "batching disabled", options: mqtt.Options{SyncDelay: delay, DisableBatching: true}, shares: true},
		{name: "without syncs", options: mqtt.Options{SyncDelay: delay, Durability: mqtt.DurabilityOS}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				sc := testkit.NewScenarioWith(t, packets.V5, &tt.options)
				sc.Offline("offline", "t", 1)
				sub := sc.ConnectDurable("sub")
				sub.Subscribe("t", 1)
				var pubs []*mqtttest.Client
				for i := range devices {
					pubs = append(pubs, sc.ConnectClean(fmt.Sprint(i)))
				}
				var payloads []string
				for range rounds {
					testkit.Advance(2 * delay)
					began, stored := time.Now(), sc.Count(t, 'q')
					for _, pub := range pubs {
						payloads = append(payloads, fmt.Sprint(len(payloads)))
						pub.Send(&packets.Publish{Topic: "t", Payload: []byte(payloads[len(payloads)-1]), QoS: 1, PacketID: 1, Retain: true})
						sent := time.Now()
						if sub.Send(&packets.Puback{PacketID: mqtttest.Expect[*packets.Publish](sub).PacketID}); time.Since(sent) > 0 {
							t.Errorf("the delivery took %v", time.Since(sent))
						}
						testkit.Advance(delay / (2 * devices))
					}
					if isHeld := sc.Count(t, 'q') == stored; isHeld != tt.shares {
						t.Errorf("the commits are held: %t", isHeld)
					}
					for _, pub := range pubs {
						mqtttest.Expect[*packets.Puback](pub)
					}
					if took := time.Since(began); took >= delay != tt.shares || took > delay+time.Millisecond {
						t.Errorf("the PUBACKs took %v", took)
					}
				}
				sc.Crash()
				sc.Expect("offline", payloads...)
			})
		})
	}
}

func TestSyncDelayDoesNotSlowAnActiveClient(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sc := holding(t, &mqtt.Options{SyncDelay: time.Second})
		sc.Offline("sub", "t", 1)
		rare := sc.ConnectClean("rare")
		testkit.Advance(2 * time.Second)
		active := sc.ConnectClean("active")
		rare.Send(&packets.Publish{Topic: "t", Payload: []byte("1"), QoS: 1, PacketID: 1})
		synctest.Wait()
		began := time.Now()
		active.Publish("t", "2", 1, false)
		if mqtttest.Expect[*packets.Puback](rare); time.Since(began) > 4*time.Millisecond {
			t.Errorf("the PUBACKs took %v", time.Since(began))
		}
		sc.Crash()
		sc.Expect("sub", "1", "2")
	})
}

// A client that waits for each PUBACK is delayed once after a pause. That wait does not count as its next pause.
func TestSyncDelayDoesNotSlowAWaitingClient(t *testing.T) {
	t.Parallel()
	const delay, messages = time.Second, 10
	for _, interval := range []time.Duration{0, delay / 5, delay * 9 / 10} {
		synctest.Test(t, func(t *testing.T) {
			sc := testkit.NewScenarioWith(t, packets.V5, &mqtt.Options{SyncDelay: delay})
			pub := sc.ConnectClean("pub")
			testkit.Advance(time.Second + 2*delay)
			began := time.Now()
			for range messages {
				pub.Publish("t", "reading", 1, true)
				testkit.Advance(interval)
			}
			if waited := time.Since(began) - messages*interval; waited < delay || waited > delay+delay/10 {
				t.Errorf("with pauses of %v, the PUBACKs took %v in all", interval, waited)
			}
		})
	}
}
