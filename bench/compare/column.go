package main

import (
	"fmt"
	"math"

	"github.com/linnetmq/linnet/bench/loadgen"
)

// column is one metric of a result. For some, higher is better, and for others lower.
type column struct {
	name   string
	value  func(*loadgen.Result) float64
	less   bool
	format string
}

// text formats a value for display.
func (c column) text(v float64) string {
	if c.format == "%.0f" {
		return thousands(int(math.Round(v)))
	}
	return fmt.Sprintf(c.format, v)
}

// rounded formats a positive value with at most three significant digits, because more would be noise.
func (c column) rounded(v float64) string {
	last := int(math.Floor(math.Log10(v))) - 2
	unit := math.Pow10(last)
	c.format = min(c.format, fmt.Sprintf("%%.%df", max(-last, 0))) // the format with fewer decimals
	return c.text(math.Round(v/unit) * unit)
}

// Names of columns.
const (
	rate       = "msg/s"
	connected  = "connections/s"
	subscribed = "subscriptions/s"
	granted    = "SUBACKs/s"
	stored     = "stored/s"
	queued     = "queued/s"
	drained    = "drained/s"
	queuedP99  = "acknowledgement p99 us"
	queuedP50  = "acknowledgement p50 us"
	written    = "written bytes/msg"
	cpu        = "broker CPU us/msg"
	clientCPU  = "client CPU us/msg"
	p50        = "p50 us"
	p99        = "p99 us"
	p999       = "p99.9 us"
	memory     = "memory MB"
	anonymous  = "anonymous MB"
	lost       = "lost"
	peak       = "peak MB"
	eachIdle   = "bytes/connection"
	eachStored = "bytes/message"
	idleCPU    = "CPU idle %"
	published  = "publish median/s"
	received   = "receive median/s"
	othersCPU  = "other programs % of machine"
	lastServed = "last served s"
	deviceCPU  = "broker CPU us/device"
	resumed    = "resumed %"
	retries    = "failed attempts"
	p99Before  = "connected p99 before us"
	p99During  = "connected p99 during us"
)

var allColumns = []column{
	{rate, func(r *loadgen.Result) float64 { return r.MessagesPerSecond }, false, "%.0f"},
	{connected, func(r *loadgen.Result) float64 { return r.MessagesPerSecond }, false, "%.0f"},
	{subscribed, metricNamed("subscribe rate"), false, "%.0f"},
	{granted, func(r *loadgen.Result) float64 { return r.MessagesPerSecond }, false, "%.0f"},
	{stored, metricNamed("store rate"), false, "%.0f"},
	{queued, metricNamed("queue rate"), false, "%.0f"},
	{drained, func(r *loadgen.Result) float64 { return r.MessagesPerSecond }, false, "%.0f"},
	{queuedP99, metricNamed("acknowledgement p99"), true, "%.0f"},
	{queuedP50, metricNamed("acknowledgement p50"), true, "%.0f"},
	{written, metricNamed("disk writes per message"), true, "%.0f"},
	{cpu, func(r *loadgen.Result) float64 { return r.BrokerCPU }, true, "%.2f"},
	{clientCPU, func(r *loadgen.Result) float64 { return r.ClientCPU }, true, "%.2f"},
	{p50, latency(func(l *loadgen.Latency) float64 { return l.P50 }), true, "%.0f"},
	{p99, latency(func(l *loadgen.Latency) float64 { return l.P99 }), true, "%.0f"},
	{p999, latency(func(l *loadgen.Latency) float64 { return l.P999 }), true, "%.0f"},
	{memory, func(r *loadgen.Result) float64 { return float64(r.BrokerMemory) / 1e6 }, true, "%.1f"},
	{anonymous, func(r *loadgen.Result) float64 { return r.Figure("anonymous memory") / 1e6 }, true, "%.1f"},
	{lost, func(r *loadgen.Result) float64 { return float64(r.Lost) }, true, "%.0f"},
	{peak, func(r *loadgen.Result) float64 { return float64(r.BrokerPeak) / 1e6 }, true, "%.1f"},
	{eachIdle, metricNamed("memory per connection"), true, "%.0f"},
	{eachStored, metricNamed("memory per stored message"), true, "%.0f"},
	{published, metricNamed("publish median"), false, "%.0f"},
	{received, metricNamed("receive median"), false, "%.0f"},
	{othersCPU, metricNamed("CPU of other programs"), true, "%.0f"},
	{lastServed, metricNamed("last served after"), true, "%.2f"},
	{deviceCPU, func(r *loadgen.Result) float64 { return r.BrokerCPU }, true, "%.0f"},
	{resumed, metricNamed("resumed TLS sessions"), false, "%.0f"},
	{retries, metricNamed("failed attempts"), true, "%.0f"},
	{p99Before, metricNamed("connected p99 before"), true, "%.0f"},
	{p99During, metricNamed("connected p99 during"), true, "%.0f"},
	{idleCPU, metricNamed("CPU of idle connections"), true, "%.2f"},
}

func latency(f func(*loadgen.Latency) float64) func(*loadgen.Result) float64 {
	return func(r *loadgen.Result) float64 {
		if r.Latency == nil {
			return 0
		}
		return f(r.Latency)
	}
}

func metricNamed(name string) func(*loadgen.Result) float64 {
	return func(r *loadgen.Result) float64 { return r.Figure(name) }
}

// columnsOf lists the relevant columns for each pattern.
var columnsOf = map[string][]string{
	"connect":  {connected, cpu, p99, eachIdle, idleCPU},
	"sub":      {granted, cpu, p99},
	"latency":  {p50, p99, p999, cpu, peak},
	"wildcard": {subscribed, rate, cpu, memory},
	"retained": {stored, rate, cpu, eachStored},
	"wave":     {lastServed, deviceCPU, resumed, retries, p99Before, p99During, peak, othersCPU},
	"fleet":    {cpu, p50, p99, queuedP50, queuedP99, written, memory, anonymous, othersCPU},
	"offline":  {queued, queuedP99, drained, cpu, memory},

	stresserPattern: {rate, cpu, published, received},
}

// columns returns the relevant columns for a case. At maximum load, latency reflects the length of the queues
// rather than the speed of the broker.
func columns(c *testCase) []column {
	names, ok := columnsOf[c.Config.Pattern]
	switch {
	case c.Repeat > 1:
		names = []string{p50, p99, p999, cpu, othersCPU}
	case ok:
	case c.Config.Rate > 0:
		names = []string{rate, p50, p99, p999, cpu, peak}
	default:
		names = []string{rate, cpu, clientCPU, memory, peak}
	}
	cols := make([]column, len(names))
	for i, name := range names {
		cols[i] = columnNamed(name)
	}
	return cols
}

// columnNamed returns a column. Its name is a constant of this program.
func columnNamed(name string) column {
	for _, c := range allColumns {
		if c.name == name {
			return c
		}
	}
	panic("unknown column " + name)
}
