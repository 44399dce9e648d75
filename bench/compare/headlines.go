package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/bench/loadgen"
)

// The README's table has a short run of its own, so that it can be repeated whenever the broker changes.

const (
	headlinesFile = "headlines.json"

	agedHome = "home of 50, after 200,000 retained messages"
	burst    = "defaults: burst to a slower subscriber"
	outage   = "defaults: outage of a durable subscriber"
)

// headlineRows are the rows of the README, whichever broker wins them.
var headlineRows = []pageRow{
	{"5,000 TLS devices, 5,000 messages/s, a back end that keeps up: median delivery latency in µs", durableBackend.caseName(5000), p50},
	{"The same: CPU µs per message", durableBackend.caseName(5000), cpu},
	{"That rate from 3,000 devices, with a subscriber offline, so that Linnet syncs every message: CPU µs per message", syncedFleet, cpu},
	{"50 TLS devices: CPU µs per message", durableBackend.caseName(50), cpu},
	{"The same, after 200,000 retained messages to 500 topics: anonymous memory in MB", agedHome, anonymous},
	{"The same: resident memory in MB, which includes the binary's pages", agedHome, memory},
	{"Stored messages/s, one at a time", storedSingly, queued},
	{"Stored messages/s, 1,024 in flight", storedTogether, queued},
	{"QoS 0 messages/s, in batches", qos0Batches, rate},
	{"Default settings: QoS 1 messages lost of a burst of 10,000, to a subscriber that handles 2,000/s", burst, lost},
	{"Default settings: QoS 1 messages lost of 10,000, while a durable subscriber is offline", outage, lost},
}

// headlineProducts are the columns of the README, with whether they sync to disk before PUBACK.
var headlineProducts = []struct{ name, syncs string }{
	{"linnet", "Yes"}, {"mosquitto", "No"}, {"flashmq", "No"}, {"nats", "With `sync_interval: always`"},
}

// headlineCases returns the cases of the README. Most are those of the page, with other brokers or a shorter duration.
func headlineCases(t times) []testCase {
	all := cases(t)
	reuse := func(name string, brokers ...string) testCase {
		c := all[slices.IndexFunc(all, func(c testCase) bool { return c.Name == name })]
		c.Brokers, c.Targets = brokers, nil
		return c
	}
	fleet := func(name string) testCase {
		c := reuse(name, fleetBrokers...)
		c.Config.Duration, c.Config.Warmup = 2*t.duration, ratesWarmup
		return c
	}
	home := fleet(durableBackend.caseName(50))
	home.Name, home.Before = agedHome, ageStore

	const count = 10_000
	losses := func(name string, c loadgen.Config) testCase {
		c.QoS, c.Size, c.Publishers, c.Count, c.IdleTimeout = 1, 256, 1, count, 2*time.Second
		return testCase{Name: name, Config: c, Brokers: []string{"linnet-defaults", "mosquitto-defaults", "flashmq-defaults", "nats-defaults"}}
	}
	storing := []string{"linnet-queues", "mosquitto-sqlite", "nats-fsync"}
	return []testCase{
		fleet(durableBackend.caseName(5000)), fleet(syncedFleet), fleet(durableBackend.caseName(50)), home,
		reuse(storedSingly, storing...), reuse(storedTogether, storing...),
		reuse(qos0Batches, "linnet", "mosquitto", "flashmq", "nats"),
		losses(burst, loadgen.Config{Pattern: "p2p", Window: count, ReceiveRate: 2000}),
		losses(outage, loadgen.Config{Pattern: "offline"}),
	}
}

// headlinesQuote returns the README's table. A broker that was not measured at all has no column.
func (r *report) headlinesQuote() quote {
	rows := [][]string{{""}, {"Syncs to disk before PUBACK, unless the receiver has already acknowledged"}}
	for _, p := range headlineRows {
		rows = append(rows, []string{p.label})
	}
	var versions []string
	measured := sortedKeys(r.Versions)
	for _, p := range headlineProducts {
		name := product(p.name)
		isVariant := func(broker string) bool { return product(broker) == name }
		first := slices.IndexFunc(measured, isVariant)
		if first < 0 {
			continue
		}
		versions = append(versions, name+" "+r.Versions[measured[first]])
		rows[0], rows[1] = append(rows[0], name), append(rows[1], p.syncs)
		for i, row := range headlineRows {
			c, cell := r.caseNamed(row.name), ""
			if k := slices.IndexFunc(c.Brokers, isVariant); k >= 0 {
				cell = r.comparisonCell(c.Brokers[k], c, columnNamed(row.column))
				if row.column == queued && p.syncs == "No" && cell != "-" {
					cell += ", not synced"
				}
			}
			rows[i+2] = append(rows[i+2], cell)
		}
	}
	return quote{
		page: readmePage, id: "headlines", rows: rows, commands: []string{"go run ./bench/compare -headlines"},
		about: fmt.Sprintf("Measured on %s with %s. Host: %s. Command: ", r.Date, strings.Join(versions, ", "), r.Machine),
	}
}
