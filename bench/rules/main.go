//go:build linux

// Command rules measures what rules cost. One publisher sends JSON of 70 bytes at QoS 1 to one
// subscriber with a clean session, through brokers that have the default store and differ in their
// rules. They take turns, and each figure is the median of its rounds. "rate" is the share of the
// rate without rules that is left, "processor" the same by the broker's CPU time, which says
// more on a busy machine.
//
//	go build ./cmd/linnet && go run ./bench/rules
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"
)

// scenario is a set of rules and its performance goal.
type scenario struct {
	name   string
	rules  int
	rule   string  // # is replaced by the rule's number
	filter string  // the subscriber's
	gets   int     // messages received per message published
	wanted float64 // minimum share of the rate without rules; 0 if there is no goal
}

const publishes = `filters: [sensors/+], when: payload.temp > 20, to: [{publish: "alarms/${topic[1]}"}]`

var scenarios = []scenario{
	{"no rule", 0, "", "sensors/+", 1, 0},
	{"100 on other topics", 100, `filters: [other/#/+], when: payload.temp > 30, to: [{publish: alarms}]`, "sensors/+", 1, 0.95},
	{"1 that is false", 1, `filters: [sensors/+], when: payload.temp > 30, to: [{publish: alarms}]`, "sensors/+", 1, 0.6},
	{"100 that are false", 100, `filters: [sensors/+], when: payload.temp > 30.#, to: [{publish: alarms}]`, "sensors/+", 1, 1.0 / 3},
	{"100 with two conditions", 100, `filters: [sensors/+], when: 'payload.humidity > 40 && payload.id == "a#"', to: [{publish: alarms}]`, "sensors/+", 1, 0},
	{"10 that fail", 10, `filters: [sensors/+], when: payload.none > #, to: [{publish: alarms}]`, "sensors/+", 1, 0},
	{"1 with a window", 1, `filters: [sensors/+], window: 1h, value: window.average(payload.temp), to: [{publish: hours}]`, "sensors/+", 1, 0},
	{"1 that publishes", 1, publishes, "alarms/+", 1, 1.0 / 3},
	{"the same, both delivered", 1, publishes, "+/+", 2, 1.0 / 3},
}

func main() {
	linnet := flag.String("linnet", "./linnet", "`program`")
	n := flag.Int("n", 300_000, "number of `messages` per round")
	rounds := flag.Int("rounds", 5, "`number` of rounds")
	only := flag.String("only", "", "measure only scenarios whose name contains this `string`, and the baseline without rules")
	flag.Parse()
	chosen := slices.DeleteFunc(scenarios, func(s scenario) bool { return s.rules > 0 && !strings.Contains(s.name, *only) })
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Minute)
	err := measure(ctx, os.Stdout, *linnet, chosen, max(*n/batch, 1)*batch, max(*rounds, 1))
	if cancel(); err != nil {
		slog.New(slog.NewTextHandler(os.Stderr, nil)).Error("rules", "err", err)
		os.Exit(1)
	}
}

func measure(ctx context.Context, out io.Writer, linnet string, all []scenario, n, rounds int) error {
	brokers := make([]*broker, len(all))
	for i := range all {
		b, err := start(ctx, linnet, &all[i])
		if err != nil {
			return fmt.Errorf("%s: %w", all[i].name, err)
		}
		defer b.stop()
		brokers[i] = b
	}
	wall, processor := make([][]float64, len(all)), make([][]float64, len(all))
	for range rounds {
		for i, b := range brokers {
			began, used := time.Now(), b.cpuTime()
			if err := b.pass(n, all[i].gets); err != nil {
				return fmt.Errorf("%s: %w", all[i].name, err)
			}
			wall[i] = append(wall[i], time.Since(began).Seconds())
			processor[i] = append(processor[i], (b.cpuTime() - used).Seconds())
		}
	}
	var text strings.Builder
	fmt.Fprintf(&text, "%-26s%12s%12s%7s%11s%8s\n", "rules", "messages/s", "ns/message", "rate", "processor", "wanted")
	for i, s := range all {
		rate := medianRatio(wall[0], wall[i])
		fmt.Fprintf(&text, "%-26s%12.0f%12.0f%7.2f%11.2f", s.name, float64(n)/median(wall[i]), median(processor[i])*1e9/float64(n),
			rate, medianRatio(processor[0], processor[i]))
		if s.wanted > 0 {
			fmt.Fprintf(&text, "%8.2f  %s", s.wanted, map[bool]string{true: "reached", false: "missed"}[rate >= s.wanted])
		}
		text.WriteByte('\n')
	}
	_, err := io.WriteString(out, text.String())
	return err
}

func median(all []float64) float64 { return slices.Sorted(slices.Values(all))[len(all)/2] }

// medianRatio compares round by round.
func medianRatio(a, b []float64) float64 {
	ratios := make([]float64, len(a))
	for i := range a {
		ratios[i] = a[i] / b[i]
	}
	return median(ratios)
}
