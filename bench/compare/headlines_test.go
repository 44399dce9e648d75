package main

import (
	"strings"
	"testing"

	"github.com/linnetmq/linnet/bench/loadgen"
)

func TestHeadlines(t *testing.T) {
	t.Parallel()
	brokers, err := readBrokers("")
	if err != nil {
		t.Fatal(err)
	}
	r := &report{
		Date: "2026-01-02", Machine: "a host", headlines: true, cases: headlineCases(times{}), brokers: brokers,
		Versions: map[string]string{"linnet": "abc", "mosquitto-sqlite": "2.1", "nats": "2.15"},
	}
	stored := func(rate float64) *loadgen.Result {
		return &loadgen.Result{Figures: []loadgen.Figure{{Name: "queue rate", Value: rate}}}
	}
	r.add("linnet-queues", storedSingly, stored(1000))
	r.add("mosquitto-sqlite", storedSingly, stored(3000))
	r.add("nats-fsync", storedSingly, stored(500))
	for _, n := range []int64{0, 0, 7} {
		r.add("linnet-defaults", burst, &loadgen.Result{Lost: n})
		r.add("mosquitto-defaults", burst, &loadgen.Result{Lost: 8979})
		r.add("nats-defaults", burst, &loadgen.Result{})
	}
	r.add("linnet-defaults", outage, &loadgen.Result{Error: "it crashed"})
	q := r.headlinesQuote()
	for _, want := range []string{
		"|  | Linnet | Mosquitto | NATS JetStream |\n",
		"one at a time | 1,000 | **3,000**, not synced | 500 |\n",
		"2,000/s | (0) | 8,979 ±0% | **0** |\n", // one run with a loss is enough
		"is offline | - | - | - |\n",            // no result is not a loss of 0
		"Measured on 2026-01-02 with Linnet abc, Mosquitto 2.1, NATS JetStream 2.15. Host: a host.",
	} {
		if !strings.Contains(string(q.text()), want) {
			t.Errorf("no %q in:\n%s", want, q.text())
		}
	}
}
