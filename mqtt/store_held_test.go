package mqtt_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/mqtt"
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
				sc := newScenarioWith(t, packets.V5, &mqtt.Options{DisableBatching: tt.disabled})
				sc.offline("sub", "t", 1)
				var devices []*mqtttest.Client
				for i := range tt.devices {
					devices = append(devices, sc.connectClean(fmt.Sprint(i)))
				}
				for n := range 360 {
					d := devices[n%len(devices)]
					if n >= len(devices) {
						mqtttest.Expect[*packets.Puback](d)
					}
					d.Send(&packets.Publish{Topic: "t", QoS: 1, PacketID: 1})
					advance(tt.gap)
				}
				advance(5 * time.Millisecond)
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

// holding returns a server that holds every commit that it can.
func holding(t *testing.T, opts *mqtt.Options) *scenario {
	t.Helper()
	sc := newScenarioWith(t, packets.V5, opts)
	mqtt.ForceHolding(sc.Server.Server, socket.BatchingAlways)
	return sc
}

func TestHeldCommitIsReleased(t *testing.T) {
	t.Parallel()
	for name, event := range map[string]func(*scenario, *mqtttest.Client){
		"time":            func(*scenario, *mqtttest.Client) { advance(4 * time.Millisecond) },
		"next packet":     func(_ *scenario, pub *mqtttest.Client) { pub.Send(&packets.Pingreq{}) },
		"close":           func(_ *scenario, pub *mqtttest.Client) { pub.Close() },
		"takeover":        func(sc *scenario, _ *mqtttest.Client) { sc.connectClean("pub") },
		"another message": func(sc *scenario, _ *mqtttest.Client) { sc.publish("other", "y", 1) },
		"a new session":   func(sc *scenario, _ *mqtttest.Client) { sc.connect("new") },
		"session's end":   func(sc *scenario, _ *mqtttest.Client) { sc.endSession("other") },
		"shutdown":        func(sc *scenario, _ *mqtttest.Client) { sc.shutDown() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				sc := holding(t, nil)
				sc.offline("other", "other", 1)
				sub, pub := sc.connect("sub"), sc.connectClean("pub")
				sub.Subscribe("t", 1)
				pub.Send(&packets.Publish{Topic: "t", Payload: []byte("x"), QoS: 1, PacketID: 1})
				mqtttest.Expect[*packets.Publish](sub)
				if synctest.Wait(); sc.count(t, 'q') != 0 {
					t.Fatal("the commit was not held, or the delivery waited for it")
				}
				event(sc, pub)
				synctest.Wait()
				sc.crash()
				sc.expect("sub", "x")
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
					sc.offline("second", "t", 1)
				}
				pub, sub := sc.connectClean("pub"), sc.connect("sub")
				sub.Subscribe("t", 1)
				before := sc.syncs.Load()
				pub.Send(&packets.Publish{Topic: "t", Payload: []byte("x"), QoS: 1, PacketID: 1, Retain: tt.retain})
				if pk := mqtttest.Expect[*packets.Publish](sub); !tt.silent {
					sub.Send(&packets.Puback{PacketID: pk.PacketID, Code: tt.code})
				}
				synctest.Wait()
				deposed.Store(tt.deposed)
				ack := mqtttest.Expect[*packets.Puback](pub)
				if syncs, stored := sc.syncs.Load()-before, sc.count(t, 'q'); ack.Code.Failed() || syncs == 0 != tt.isSkipped || stored == 0 != tt.isSkipped {
					t.Errorf("PUBACK %v after %d syncs, with %d stored deliveries", ack.Code, syncs, stored)
				}
				if s := sc.Stats(); s.WritesBatched != 1 || s.WritesSkipped == 1 != tt.isSkipped {
					t.Errorf("%d writes are counted as batched, and %d as skipped", s.WritesBatched, s.WritesSkipped)
				}
				sc.expectAccounted()
			})
		})
	}
}
