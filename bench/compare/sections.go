package main

import (
	"slices"
	"strings"
)

// section is one table of the page.
type section struct {
	id           string // for -cases
	title, about string
	brokers      []string // Linnet first; nil: all that are not variants
	notes        bool     // notes.md follows the table
	rows         []pageRow
}

// pageRow is one metric of one case.
type pageRow struct{ label, name, column string }

// sections is the content of the page. Rows are chosen for what users do, whichever broker wins them.
var sections = []section{
	ratesSection(),
	fleetSection,
	{
		id: "durable", title: "Durable messages", brokers: durableBrokers, notes: true,
		about: "QoS 1 messages of 256 bytes are queued on disk for an offline session, and then delivered. Every broker is warmed up first, and HiveMQ for longer, because of its JIT compiler.",
		rows: []pageRow{
			{"16 publishers with 64 in flight each, msg/s", storedTogether, queued},
			{"Delivering that queue, msg/s", storedTogether, drained},
			{"1 publisher that waits for each PUBACK, msg/s", storedSingly, queued},
		},
	},
	{
		id: "single", title: "Single messages",
		about: "Devices send one message at a time. Here, 100 publishers send 20,000 messages of 64 bytes per second to 100 subscribers, in memory.",
		rows: []pageRow{
			{"QoS 0, CPU µs per message", "open loop 20,000 msg/s, 100 to 100, QoS 0", cpu},
			{"QoS 0, median latency in µs", "open loop 20,000 msg/s, 100 to 100, QoS 0", p50},
			{"QoS 0, p99 latency in µs", "open loop 20,000 msg/s, 100 to 100, QoS 0", p99},
			{"QoS 1, CPU µs per message", "open loop 20,000 msg/s, 100 to 100, QoS 1", cpu},
			{"QoS 1, median latency in µs", "open loop 20,000 msg/s, 100 to 100, QoS 1", p50},
			{"QoS 1, p99 latency in µs", "open loop 20,000 msg/s, 100 to 100, QoS 1", p99},
		},
	},
	{
		id: "batches", title: "Batches",
		about: "Gateways and backends send several messages per write. Here, publishers send as fast as the broker delivers, in memory. A pair is a publisher with its own subscriber.",
		rows: []pageRow{
			{"1,000 publishers to 1 subscriber, 64 B, QoS 0, msg/s", "fan-in 1,000 to 1, 64 B, QoS 0", rate},
			{"1,000 publishers to 1 subscriber, 64 B, QoS 1, msg/s", "fan-in 1,000 to 1, 64 B, QoS 1", rate},
			{"1,000 publishers to a shared subscription, 64 B, QoS 1, msg/s", "$share 1,000 to 4 members, 64 B, QoS 1", rate},
			{"1 publisher to 1,000 subscribers, 64 B, QoS 0, msg/s", "fan-out 1 to 1,000, 64 B, QoS 0", rate},
			{"10 pairs, 256 B, QoS 0, msg/s", qos0Batches, rate},
			{"10 pairs, 256 B, QoS 1, msg/s", "p2p QoS 1, 256 B, 10 pairs", rate},
			{"10 pairs, 256 B, QoS 2, msg/s", "p2p QoS 2, 256 B, 10 pairs", rate},
			{"10 pairs, 256 B, QoS 0, CPU µs per message", qos0Batches, cpu},
			{"10 pairs, 256 B, QoS 1, CPU µs per message", "p2p QoS 1, 256 B, 10 pairs", cpu},
		},
	},
	{
		id: "storms", title: "Reconnect storms", brokers: []string{"linnet-wave", "mosquitto-wave", "flashmq-wave"},
		about: "5,000 devices with TLS, passwords and queued messages [reconnect at once](../scale/sizing.md#reconnect-storms). Only Linnet writes their sessions to disk as they connect.",
		rows: []pageRow{
			{"After a restart, full handshakes: seconds until all are served", "wave of 5,000, full handshakes, after a restart", lastServed},
			{"Meanwhile, p99 latency of connected clients in µs", "wave of 5,000, full handshakes, after a restart", p99During},
			{"After a network outage, resumed TLS: seconds until all are served", "wave of 5,000, resumed TLS, after a network outage", lastServed},
		},
	},
	{
		id: "connections", title: "Connections and memory",
		about: "An idle connection has one subscription, and is measured after ten seconds. " +
			"The TLS rows use X25519. Linnet prefers the post-quantum X25519MLKEM768 if a client offers it, which explains its slower handshakes with such clients.",
		rows: []pageRow{
			{"New TCP connections per second", "connect", connected},
			{"New TLS connections per second", "connect by TLS 1.3, ECDSA P-256, X25519", connected},
			{"Bytes per idle TCP connection", "19,000 idle connections", eachIdle},
			{"Bytes per idle TLS connection", "5,000 idle TLS connections", eachIdle},
			{"Bytes per retained message of 64 B", "200k retained of 64 B", eachStored},
		},
	},
}

// Values of -cases: everything that is published, and the part of it that other commands measure.
const (
	wholePage   = "page"
	featurePart = wholePage + "/features"
)

// selector is the value of -cases that measures the section.
func (s *section) selector() string { return wholePage + "/" + s.id }

// commandFor returns the command that measures some cases without replacing the published results.
func commandFor(cases string) string { return "go run ./bench/compare -out DIR -cases " + cases }

// isOnPage reports whether a case is in the part of the page that a value of -cases selects.
func isOnPage(part, name string) bool {
	return slices.ContainsFunc(sections, func(s section) bool {
		return (part == wholePage || part == s.selector()) && slices.ContainsFunc(s.rows, func(row pageRow) bool { return row.name == name })
	})
}

// includesFeatures reports whether a value of -cases selects the commands in features.go.
func includesFeatures(list string) bool {
	parts := strings.Split(list, ";")
	return list == "" || slices.Contains(parts, wholePage) || slices.Contains(parts, featurePart)
}
