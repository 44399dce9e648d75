package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/bench/loadgen"
)

// testCase is one row of the comparison.
type testCase struct {
	Name      string
	Config    loadgen.Config
	Transport string // tcp, tls or ws; "" is tcp
	// Brokers lists the brokers to measure. The default is all that are not variants.
	Brokers []string
	// Growth marks a point of a scaling curve, which is measured once, and shown in plots only.
	Growth bool
	// Backend is set for a point of the curves in rates.go.
	Backend string
	// Repeat multiplies the number of runs; 0 means 1.
	Repeat int
	// Before, if not nil, prepares the broker.
	Before func(context.Context, *instance) error
	// Beside, if not nil, runs during the measurement.
	Beside disturbance
	// QueueFor, if not 0, replaces Config.Count with the number of messages that the broker queues in that time.
	QueueFor time.Duration
	// Restart restarts the broker before a wave.
	Restart bool
	Targets []target
	tool    string // path of an external load generator to use instead of loadgen
}

// includes reports whether a broker is measured in a case.
func (c *testCase) includes(b *broker) bool {
	if len(c.Brokers) > 0 {
		return slices.Contains(c.Brokers, b.Name)
	}
	return !b.Variant
}

// transport returns the kind of listener under test.
func (c *testCase) transport() string {
	if c.Transport == "" {
		return "tcp"
	}
	return c.Transport
}

// times holds the durations of measurements.
type times struct{ duration, idle, fleet, rates time.Duration }

// cases returns all cases in the order in which they run.
func cases(t times) []testCase {
	return slices.Concat(
		durableCases(t), pairCases(), groupCases(), filterCases(), connectCases(t), transportCases(),
		latencyCases(), retainedCases(), queueCases(), memoryCases(t), ownCases(), overloadCases(), scalingCases(t), waveCases(), fleetCases(t), ratesCases(t), tailCases(),
	)
}

// fill sets the fields that depend on flags.
func (t times) fill(all []testCase) []testCase {
	for i := range all {
		c := &all[i].Config
		c.IdleTimeout = cmp.Or(c.IdleTimeout, 5*time.Second)
		switch c.Pattern {
		case "connect", "sub", "retained", "offline", "stress", "wave":
		case "fleet":
			c.Duration, c.Warmup = cmp.Or(c.Duration, t.fleet, fleetDuration), cmp.Or(c.Warmup, fleetWarmup)
		default:
			if c.Count == 0 {
				c.Duration = cmp.Or(c.Duration, t.duration)
			}
			c.Warmup = c.Duration / 4
		}
		if all[i].Transport == "tls" {
			c.Insecure, c.Group = true, tls.X25519 // its certificate is made for the run
		}
	}
	return all
}

const qos0Batches = "p2p QoS 0, 256 B, 10 pairs"

// pairCases are messages from one publisher to one subscriber each.
func pairCases() []testCase {
	var all []testCase
	for _, k := range []struct {
		qos     byte
		size    int
		pairs   []int
		targets []target
	}{
		{0, 16, []int{1, 10, 100}, []target{{Column: rate, Factor: 2}, {Column: cpu, Factor: 0.5}}},
		{0, 256, []int{1, 10, 100}, []target{{Column: rate, Factor: 2, Broker: "flashmq"}, {Column: cpu, Factor: 0.5}}},
		{1, 256, []int{1, 10, 100}, []target{{Column: rate, Factor: 2, Broker: "flashmq"}}},
		{2, 256, []int{1, 10, 100}, []target{{Column: rate, Factor: 2, Broker: "flashmq"}}},
		{0, 16 << 10, []int{10}, []target{{Column: rate, Factor: 1.1}}},
		{1, 16 << 10, []int{10}, []target{{Column: rate, Factor: 1.1}}},
	} {
		for _, n := range k.pairs {
			all = append(all, testCase{
				Name:    fmt.Sprintf("p2p QoS %d, %s, %s", k.qos, sizeName(k.size), pairsName(n)),
				Config:  loadgen.Config{Pattern: "p2p", QoS: k.qos, Size: k.size, Publishers: n},
				Targets: k.targets,
			})
		}
	}
	return all
}

func sizeName(n int) string {
	if n >= 1<<10 {
		return fmt.Sprintf("%d KiB", n>>10)
	}
	return fmt.Sprintf("%d B", n)
}

func pairsName(n int) string {
	if n == 1 {
		return "1 pair"
	}
	return fmt.Sprintf("%d pairs", n)
}

// groupCases have many clients on one side.
func groupCases() []testCase {
	var all []testCase
	for _, k := range []struct {
		name   string
		config loadgen.Config
		factor float64
	}{
		{"fan-out 1 to 1,000, 64 B", loadgen.Config{Pattern: "fanout", Size: 64, Subscribers: 1000}, 2},
		{"fan-in 1,000 to 1, 64 B", loadgen.Config{Pattern: "fanin", Size: 64, Publishers: 1000}, 1.3},
		{"$share 1,000 to 4 members, 64 B", loadgen.Config{Pattern: "shared", Size: 64, Publishers: 1000, Subscribers: 4}, 1.3},
	} {
		for qos := range byte(2) {
			k.config.QoS = qos
			targets := []target{{Column: rate, Factor: k.factor}, {Column: cpu, Factor: 1}}
			all = append(all, testCase{Name: fmt.Sprintf("%s, QoS %d", k.name, qos), Config: k.config, Targets: targets})
		}
	}
	return all
}

// filterCases publish to topics that match one of very many filters.
func filterCases() []testCase {
	var all []testCase
	for qos := range byte(2) {
		all = append(all, testCase{
			Name:    fmt.Sprintf("100k filters with + and #, QoS %d", qos),
			Config:  loadgen.Config{Pattern: "wildcard", QoS: qos, Size: 64},
			Targets: []target{{Column: subscribed, Factor: 1}, {Column: rate, Factor: 1}},
		})
	}
	return append(all, testCase{ // too many topics for a broker to cache their subscribers
		Name:    "100k filters, 500k random topics, QoS 0",
		Config:  loadgen.Config{Pattern: "wildcard", Size: 64, Topics: 50_000},
		Targets: []target{{Column: rate, Factor: 1.3}},
	})
}

// connectCases open connections, or subscribe on them, as fast as possible.
func connectCases(times) []testCase {
	idle := testCase{
		Name:    "one subscription from each of 19,000 idle clients",
		Config:  loadgen.Config{Pattern: "sub", Subscribers: 19_000, Filters: 19_000, Warmup: time.Second},
		Targets: []target{{Column: granted, Factor: 1.1}},
	}
	target := []target{{Column: connected, Factor: 1.1}}
	return []testCase{
		{Name: "connect", Config: loadgen.Config{Pattern: "connect", Subscribers: 10_000}, Targets: target},
		{Name: "connect by TLS 1.3, ECDSA P-256, X25519", Config: loadgen.Config{Pattern: "connect", Subscribers: 2000}, Transport: "tls", Targets: target},
		idle,
	}
}

// transportCases run pairs over transports other than plain TCP.
func transportCases() []testCase {
	pairs := loadgen.Config{Pattern: "p2p", Size: 256}
	target := []target{{Column: rate, Factor: 1.3}}
	return []testCase{
		{Name: "TLS p2p QoS 0, 256 B, 10 pairs", Config: pairs, Transport: "tls", Targets: target},
		{Name: "WebSocket p2p QoS 0, 256 B, 10 pairs", Config: pairs, Transport: "ws", Targets: target},
	}
}

// latencyCases publish on a fixed schedule. They run longer than other cases, because the p99.9 of two
// seconds would reflect a single pause.
func latencyCases() []testCase {
	var all []testCase
	for qos := range byte(2) {
		all = append(all, testCase{
			Name:    fmt.Sprintf("open loop 20,000 msg/s, 100 to 100, QoS %d", qos),
			Config:  loadgen.Config{Pattern: "latency", QoS: qos, Size: 64, Publishers: 100, Rate: 20_000, Duration: 8 * time.Second},
			Targets: []target{{Column: cpu, Factor: 0.8, Broker: "mosquitto"}, {Column: p99, Factor: 1, Broker: "mosquitto"}, {Column: p999, Factor: 1}},
		})
	}
	return all
}

func retainedCases() []testCase {
	retained := loadgen.Config{Pattern: "retained", Size: 64, Count: 200_000}
	return []testCase{
		{
			Name: "200k retained of 64 B", Config: retained,
			Targets: []target{{Column: stored, Factor: 1}, {Column: rate, Factor: 1}, {Column: eachStored, Limit: 500}},
		},
		{Name: "200k retained of 64 B, on disk", Config: retained, Brokers: []string{"linnet-defaults"}},
	}
}

// queueCases queue messages for an offline session, and then drain them. Linnet writes them to disk before it
// acknowledges, while the other brokers keep them in memory.
func queueCases() []testCase {
	return []testCase{{
		Name:    "200k queued for a session that is away, 256 B",
		Config:  loadgen.Config{Pattern: "offline", QoS: 1, Size: 256, Count: 200_000, Publishers: 16, Inflight: 64},
		Brokers: []string{"linnet-queues", "linnet-queues-os", "mosquitto", "flashmq"},
		Targets: []target{{Column: queued, Factor: 2}, {Column: drained, Factor: 2}},
	}}
}

// memoryCases measure idle connections with one subscription each.
func memoryCases(t times) []testCase {
	idle := func(n int) loadgen.Config {
		return loadgen.Config{Pattern: "connect", Subscribers: n, Filters: n, Idle: t.idle}
	}
	return []testCase{
		{Name: "19,000 idle connections", Config: idle(19_000), Targets: []target{{Column: eachIdle, Limit: 2000}}},
		{Name: "5,000 idle TLS connections", Config: idle(5000), Transport: "tls", Targets: []target{{Column: eachIdle, Limit: 16 << 10}}},
		{Name: "5,000 idle WebSocket connections", Config: idle(5000), Transport: "ws", Targets: []target{{Column: eachIdle, Limit: 16 << 10}}},
	}
}

// Names of the baseline cases for Linnet's comparisons with itself.
const (
	basePairs   = "own: p2p QoS 0, 256 B, 10 pairs"
	baseFanout  = "overload: open loop fan-out 1 to 999"
	baseLatency = "overload: open loop 10 to 10, and 20,000 msg/s to 1 more that reads"
)

// ownCases compare Linnet with itself as features and load are added.
func ownCases() []testCase {
	pairs := loadgen.Config{Pattern: "p2p", Size: 256}
	churn := pairs
	churn.Churn = 5000
	return []testCase{
		{Name: basePairs, Config: pairs, Brokers: []string{"linnet", "linnet-library"}},
		{
			Name: basePairs + " while 5,000 unrelated subscribes/s run", Config: churn, Brokers: []string{"linnet"},
			Targets: []target{{Column: rate, Factor: 0.8, Case: basePairs}},
		},
		{
			Name: basePairs + " with 20 ACL rules", Config: pairs, Brokers: []string{"linnet-acl"},
			Targets: []target{{Column: rate, Factor: 0.9, Case: basePairs, Broker: "linnet"}},
		},
		{
			Name: basePairs + " with an observer hook", Config: pairs, Brokers: []string{"linnet-observer"},
			Targets: []target{{Column: rate, Factor: 0.9, Case: basePairs, Broker: "linnet-library"}},
		},
	}
}

// overloadCases add slow subscribers, with the broker's default limits. The other subscribers must lose
// nothing.
func overloadCases() []testCase {
	fanout := loadgen.Config{Pattern: "fanout", Size: 256, Subscribers: 999, Rate: 100, Duration: 5 * time.Second}
	deaf := fanout
	deaf.Deaf = 1
	pairs := loadgen.Config{Pattern: "latency", Size: 1024, Publishers: 10, Rate: 2000, Duration: 5 * time.Second}
	brisk, slow, deafPair := pairs, pairs, pairs
	brisk.Brisk, slow.Slow, deafPair.Deaf = 1, 1, 1
	brokers := []string{"linnet-defaults"}
	twice := func(of string) []target {
		return []target{{Column: p99, Factor: 2, Case: of}, {Column: peak, Limit: 128}}
	}
	return []testCase{
		{Name: baseFanout, Config: fanout, Brokers: brokers},
		{Name: baseFanout + ", and 1 more that reads nothing", Config: deaf, Brokers: brokers, Targets: twice(baseFanout)},
		{Name: baseLatency + " everything", Config: brisk, Brokers: brokers},
		{Name: baseLatency + " 64 KiB/s", Config: slow, Brokers: brokers, Targets: twice(baseLatency + " everything")},
		{Name: baseLatency + " nothing", Config: deafPair, Brokers: brokers, Targets: twice(baseLatency + " everything")},
	}
}

// scalingCases show how costs scale.
func scalingCases(t times) []testCase {
	var all []testCase
	for _, n := range []int{1000, 10_000, 100_000, 1_000_000} {
		all = append(all, testCase{
			Name:   fmt.Sprintf("p2p QoS 0, 64 B, 10 pairs beside %s other subscriptions", thousands(n)),
			Config: loadgen.Config{Pattern: "p2p", Size: 64, Bystanders: n}, Growth: true,
		})
	}
	for _, n := range []int{1000, 5000, 10_000} {
		all = append(all, testCase{
			Name:   fmt.Sprintf("%s idle connections", thousands(n)),
			Config: loadgen.Config{Pattern: "connect", Subscribers: n, Filters: n, Idle: t.idle / 2}, Growth: true,
		})
	}
	return all
}

// thousands prints a number with commas.
func thousands(n int) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", thousands(n/1000), n%1000)
}

// selectCases returns the cases whose pattern or name is in a list separated by
// semicolons; all for an empty one. "page" selects those on the page, "page/ID" those of one section, and a final $
// matches the end of a name.
func selectCases(all []testCase, list string) ([]testCase, error) {
	if list == "" {
		return all, nil
	}
	chosen := make([]bool, len(all))
	for want := range strings.SplitSeq(list, ";") {
		found := want == featurePart
		for i, c := range all {
			if c.Config.Pattern == want || strings.HasPrefix(c.Name+"$", want) || isOnPage(want, c.Name) {
				found, chosen[i] = true, true
			}
		}
		if !found {
			return nil, fmt.Errorf("unknown pattern or case %q", want)
		}
	}
	i := -1
	return slices.DeleteFunc(slices.Clone(all), func(testCase) bool { i++; return !chosen[i] }), nil
}
