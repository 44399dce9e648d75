//go:build unix

// Command members measures the CPU time per message on one broker, and on two members that forward it over
// TLS, in alternating runs. From that it computes how much more load several members can carry than one
// broker, and up to how many cores a single link between two members keeps up.
package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"text/tabwriter"
	"time"
)

var (
	rounds  = flag.Int("rounds", 3, "number of runs per load; the median is reported")
	period  = flag.Duration("period", time.Second, "duration of each run")
	only    = flag.Int("load", -1, "run only the load in this row, starting at 0")
	profile = flag.String("profile", "", "write the members' CPU and mutex profiles for the last load to this `directory`")
	role    = flag.String("broker", "", "internal: run as one of the brokers")
)

var loads = []load{
	{name: "QoS 0, in batches", pairs: 16, batch: 64},
	{name: "QoS 1, in batches", pairs: 16, batch: 64, qos: 1},
	{name: "QoS 1, in batches, durable", pairs: 16, batch: 64, qos: 1, durable: true},
	{name: "QoS 0, one by one", pairs: 200, batch: 1},
	{name: "QoS 1, one by one", pairs: 200, batch: 1, qos: 1},
}

func main() {
	flag.Parse()
	run := func() error { return report(os.Stdout) }
	if *role != "" {
		run = func() error { return serve(*role, flag.Arg(0)) }
	}
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "members:", err)
		os.Exit(1)
	}
}

// cost holds CPU times per message, in microseconds. reader is the part of from and to that is spent in the
// link's readers. With traffic in both directions, one goroutine does both.
type cost struct{ alone, from, to, reader float64 }

// growth returns the capacity of n members relative to one broker, with evenly spread clients. copies is the
// factor by which replication multiplies a member's work.
func (c cost) growth(n, copies float64) float64 { return n * c.alone / c.atMember(n, copies) }

// atMember returns the CPU time that each of n members spends per message published on it.
func (c cost) atMember(n, copies float64) float64 {
	return copies*c.alone + (n-1)/n*(c.from+c.to-c.alone)
}

// linkRate returns the messages per microsecond that a link carries in each direction if its reader has a
// whole core.
func (c cost) linkRate() float64 { return 1 / c.reader }

// cores returns how many cores each of n members uses at that rate. A link carries 1/n of the messages
// published on a member.
func (c cost) cores(n float64) float64 { return n * c.linkRate() * c.atMember(n, 1) }

func report(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "us per message\tsingle broker\tpublisher's member\tsubscriber's\toverhead\tscaling: 3\t5\t9 members\tlink saturates at: 1000/s\tcores per member with 3\t5\t9")
	for i, l := range loads {
		if *only >= 0 && i != *only {
			continue
		}
		c, err := measure(l)
		if err != nil {
			return fmt.Errorf("%s: %w", l.name, err)
		}
		_, _ = fmt.Fprintf(w, "%s\t%.2f\t%.2f\t%.2f\t%.2f\t%.1f\t%.1f\t%.1f\t%.0f\t%.0f\t%.0f\t%.0f\n",
			l.name, c.alone, c.from, c.to, c.from+c.to-c.alone, c.growth(3, 1), c.growth(5, 1), c.growth(9, 1),
			1000*c.linkRate(), c.cores(3), c.cores(5), c.cores(9))
		if l.durable { // assumes, without measuring, that each of two followers takes half of the leader's time
			_, _ = fmt.Fprintf(w, "  computed for three disks each\t\t\t\t\t%.1f\t%.1f\t%.1f\t\t\t\t\n", c.growth(3, 2), c.growth(5, 2), c.growth(9, 2))
		}
	}
	return w.Flush() // the table is written only here
}

func measure(l load) (cost, error) {
	var brokers [3]*broker
	link := ""
	for i, name := range []string{"alone", "a", "b"} {
		b, err := start(name, link)
		if err != nil {
			return cost{}, err
		}
		defer b.stop()
		brokers[i], link = b, b.link
	}
	var alone, from, to []float64
	for range *rounds {
		one, err := l.run(brokers[0], brokers[0])
		if err != nil {
			return cost{}, err
		}
		two, err := l.run(brokers[1], brokers[2])
		if err != nil {
			return cost{}, err
		}
		alone, from, to = append(alone, one[0]), append(from, two[0]), append(to, two[1])
	}
	shares, err := readerShares(l, brokers[1], brokers[2])
	return cost{median(alone), median(from), median(to), shares[0]*median(from) + shares[1]*median(to)}, err
}

func median(values []float64) float64 {
	slices.Sort(values)
	return values[len(values)/2]
}
