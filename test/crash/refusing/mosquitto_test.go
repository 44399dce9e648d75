//go:build acceptance

//acceptance:part bridges

package refusing

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/crash"
	"github.com/linnetmq/linnet/test/program"
)

// receiving is a Mosquitto that gives a subscriber everything. It forgets what it has
// acknowledged when it is killed, so that the subscriber is to have it before the bridge
// hears of that: it receives at QoS 0, and what has left a process that is killed arrives.
type receiving struct {
	*bridgetest.Mosquitto
	t *testing.T

	mu       sync.Mutex
	arrivals bridgetest.Arrivals
	complete chan struct{}
}

func startReceiving(t *testing.T, load bridgetest.Load) *receiving {
	s := &receiving{
		Mosquitto: bridgetest.StartMosquitto(t, "queue_qos0_messages true\nmax_queued_messages 0\nmessage_size_limit 1000\n"),
		t:         t, arrivals: bridgetest.Arrivals{Load: load}, complete: make(chan struct{}),
	}
	s.subscribe()
	s.Restart() // which stores the subscription
	s.subscribe()
	return s
}

// Start implements bridgetest.Other.
func (s *receiving) Start() {
	s.Mosquitto.Start()
	s.subscribe()
}

// subscribe returns when the subscriber has what waited for it.
func (s *receiving) subscribe() {
	s.t.Helper()
	c := bridgetest.Connect(s.t, s.URL(), client.Options{ClientID: "subscriber", KeepSession: true, Version: packets.V311, OnMessage: s.add})
	if _, err := c.Subscribe(s.t.Context(), packets.Properties{}, packets.Subscription{Filter: "+"}); err != nil {
		s.t.Fatal(err)
	}
}

func (s *receiving) add(pk *packets.Publish) {
	s.mu.Lock()
	defer s.mu.Unlock()
	complete, err := s.arrivals.Add(pk.Topic, pk.Payload)
	if err != nil {
		s.t.Error(err)
	}
	if complete {
		select {
		case <-s.complete: // the last message came again
		default:
			close(s.complete)
		}
	}
}

// What was acknowledged to its publisher reaches Mosquitto in order, though both brokers are
// killed at the same time, and some messages are too large for it or make it hang up.
func TestMosquitto(t *testing.T) {
	t.Parallel()
	there := startReceiving(t, Load())
	settings := fmt.Sprintf("mqtt: {addresses: [%q], retry_maximum: 100ms, retry_minimum: 10ms, topics: [{filter: +, qos: 2}]}", there.URL())
	KillBoth(t, settings, there, func(pk *packets.Publish) { pk.Topic = "a\x01b" }, func(pk *packets.Publish) { pk.Payload = make([]byte, 2000) })
	select {
	case <-there.complete:
	case <-time.After(time.Minute):
		t.Fatal("not everything arrived")
	}
}

// TestKillBridgeAndTarget: what was acknowledged to its publisher reaches the target of a
// bridge in order, though both brokers are killed at the same time. LINNET_LONG=1 sends more.
func TestKillBridgeAndTarget(t *testing.T) {
	t.Parallel()
	load := bridgetest.Load{Devices: 20, Messages: 200}
	if os.Getenv("LINNET_LONG") == "1" {
		load = bridgetest.Load{Devices: 100, Messages: 1000}
	}
	there := startReceiving(t, load)
	config := filepath.Join(t.TempDir(), "linnet.yaml")
	text := fmt.Sprintf("bridges: [{name: there, mqtt: {addresses: [%q], retry_maximum: 100ms, retry_minimum: 10ms, topics: [{filter: +, qos: 2}]}}]", there.URL())
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	broker := &crash.Process{Program: program.Linnet(t), Dir: t.TempDir(), Args: []string{"-c", config}}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	t.Cleanup(func() { _ = broker.Kill() }) // it may be over
	load.KillBoth(ctx, t, broker, there)
	select {
	case <-there.complete:
	case <-ctx.Done():
		t.Fatalf("not everything arrived\n%s", broker.Log())
	}
}
