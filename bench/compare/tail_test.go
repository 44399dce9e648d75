package main

import (
	"strings"
	"testing"

	"github.com/linnetmq/linnet/bench/loadgen"
)

// The middle half of many short runs stands beside their median, whatever a few outliers do.
func TestTailShowsQuartiles(t *testing.T) {
	t.Parallel()
	c := tailCases()[0]
	r := &report{brokers: []broker{{Name: "one"}}}
	for i, p := range []float64{9000, 300, 100, 500, 400, 200, 8000, 600, 700} {
		r.Results = append(r.Results, measurement{Broker: "one", Case: c.Name, Run: i + 1, Result: &loadgen.Result{Latency: &loadgen.Latency{P99: p}}})
	}
	if row := strings.Join(r.table(&c)[1], "|"); !strings.Contains(row, "|500 [300 to 700]|") {
		t.Error(row)
	}
}
