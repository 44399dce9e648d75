package main

import (
	"cmp"
	"time"

	"github.com/linnetmq/linnet/bench/loadgen"
	"github.com/linnetmq/linnet/packets"
)

const (
	durableFleet = "fleet of 15,000, durable backend"
	cleanFleet   = "fleet of 15,000, backend with clean sessions"
	syncedFleet  = "fleet of 3,000, every message synced"
	smallFleet   = "fleet of 1,000, durable backend"

	// fleetDuration is long enough to include garbage collections, and for memory to level off.
	fleetDuration = 2 * time.Minute
	// smallFleetDuration is enough for a heap that is collected every few seconds.
	smallFleetDuration = 30 * time.Second
	// fleetWarmup lets every device send once.
	fleetWarmup = 3 * time.Second
)

var fleetBrokers = []string{"linnet-wave", "mosquitto-wave", "flashmq-wave"}

// fleetCases are the steady traffic of TLS devices with passwords and durable sessions. The other brokers acknowledge
// all of it from memory.
func fleetCases(t times) []testCase {
	small := func(c testCase) testCase {
		c.Config.Duration = min(cmp.Or(t.fleet, fleetDuration), smallFleetDuration)
		return c
	}
	return []testCase{
		fleetCase(durableFleet, 15_000, 5000, ofMosquitto(cpu, 0.7), ofMosquitto(p99, 1.3), ofMosquitto(memory, 1)),
		small(fleetCase(syncedFleet, 3000, 5000, ofMosquitto(cpu, 0.8), ofMosquitto(memory, 0.7))),
		fleetCase(cleanFleet, 15_000, 5000, ofMosquitto(cpu, 0.75)),
		small(fleetCase(smallFleet, 1000, 1000, ofMosquitto(cpu, 1.3))),
	}
}

func ofMosquitto(column string, factor float64) target {
	return target{Column: column, Factor: factor, Broker: "mosquitto-wave"}
}

func fleetCase(name string, devices int, rate float64, targets ...target) testCase {
	return testCase{Name: name, Transport: "tls", Brokers: fleetBrokers, Targets: targets, Config: loadgen.Config{
		Pattern: "fleet", Version: packets.V5, Publishers: devices, Rate: rate, Random: true, Size: 64,
		Durable: name != cleanFleet, Offline: name == syncedFleet, Keep: true, Username: "sensor%i", Password: "secret%i",
		Sources: []string{"127.0.0.1", "127.0.0.2", "127.0.0.3", "127.0.0.4"},
	}}
}

var fleetSection = section{
	id: "fleet", title: "A fleet of devices", brokers: fleetBrokers,
	about: "15,000 devices with TLS, passwords and durable sessions send 5,000 single QoS 1 messages per second, and five of them reconnect each second. " +
		"A backend with four durable sessions receives the messages through a shared subscription. Only Linnet delays the PUBACK until a message is on disk or the backend has acknowledged it. " +
		"Its time to PUBACK includes [batching](../concepts/durability.md#batching). A run takes two minutes, so that it includes garbage collections, or 30 seconds for the smaller fleets.",
	rows: []pageRow{
		{"CPU µs per message", durableFleet, cpu},
		{"Median delivery latency in µs", durableFleet, p50},
		{"p99 delivery latency in µs", durableFleet, p99},
		{"p99 time to PUBACK in µs", durableFleet, queuedP99},
		{"Memory in MB", durableFleet, memory},
		{"3,000 devices and an offline subscriber, so that Linnet syncs every message: CPU µs per message", syncedFleet, cpu},
		{"The same: median delivery latency in µs", syncedFleet, p50},
		{"The same: p99 delivery latency in µs", syncedFleet, p99},
		{"The same: p99 time to PUBACK in µs", syncedFleet, queuedP99},
		{"The same: memory in MB", syncedFleet, memory},
		{"1,000 devices and 1,000 messages per second: CPU µs per message", smallFleet, cpu},
		{"The same: memory in MB", smallFleet, memory},
	},
}
