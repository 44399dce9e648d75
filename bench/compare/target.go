package main

import (
	"fmt"
	"slices"
)

// target is Linnet's performance goal for a case: a factor relative to the best other broker, a factor
// relative to its own result in another case, or an absolute limit.
type target struct {
	Column string
	Factor float64
	// Case names the baseline case. It is measured with Broker or, if that is empty, with the same broker. Without a
	// Case, Broker replaces the best other broker.
	Case, Broker string
	Limit        float64 // in place of a factor
}

// verdict is the result of checking a target.
type verdict struct {
	Target  string // in words
	Value   string
	Against string // the baseline
	Ratio   string
	Known   bool // both sides were measured
	Reached bool
}

// reference returns the baseline value for a target, and its name.
func (r *report) reference(c *testCase, t target, col column) (value float64, name string) {
	if t.Case != "" {
		broker := t.Broker
		if broker == "" {
			broker = r.own(c)
		}
		v, _ := r.median(broker, t.Case, col)
		return v, "own baseline"
	}
	if t.Broker != "" {
		v, _ := r.median(t.Broker, c.Name, col)
		return v, t.Broker
	}
	return r.bestOther(c, col, r.faultlessMedian)
}

// bestOther returns the best median of the brokers other than Linnet, and that broker's name.
func (r *report) bestOther(c *testCase, col column, median func(broker, name string, col column) (float64, bool)) (value float64, name string) {
	for _, b := range r.brokersFor(c) {
		if b.isOurs() || b.Name == releasedBroker {
			continue
		}
		if v, ok := median(b.Name, c.Name, col); ok && v > 0 && (value == 0 || (v < value) == col.less) {
			value, name = v, b.Name
		}
	}
	return value, name
}

// own returns the variant of Linnet that runs a case.
func (r *report) own(c *testCase) string {
	having := r.brokersFor(c)
	if i := slices.IndexFunc(having, func(b broker) bool { return b.isOurs() }); i >= 0 {
		return having[i].Name
	}
	return ""
}

// verdict checks the measurements against a target. A run with faults never meets one.
func (r *report) verdict(c *testCase, t target) verdict {
	col := columnNamed(t.Column)
	sign := "at least"
	if col.less {
		sign = "at most"
	}
	own, ok := r.median(r.own(c), c.Name, col)
	v := verdict{Value: "-", Against: "-", Ratio: "-"}
	if ok {
		v.Value = fmt.Sprintf(col.format, own)
	}
	if t.Limit > 0 {
		v.Target = fmt.Sprintf("%s: %s "+col.format, t.Column, sign, t.Limit)
		v.Known, v.Reached = ok, ok && (own <= t.Limit) == col.less
	} else {
		reference, name := r.reference(c, t, col)
		v.Target = fmt.Sprintf("%s: %s %.4g x", t.Column, sign, t.Factor)
		if reference > 0 {
			v.Against = fmt.Sprintf(col.format+" (%s)", reference, name)
			v.Known = ok
		}
		if v.Known {
			ratio := own / reference
			v.Ratio = fmt.Sprintf("%.2f", ratio)
			v.Reached = ratio == t.Factor || (ratio < t.Factor) == col.less
		}
	}
	if r.faultsOf(r.own(c), c.Name) != "" {
		v.Reached = false
	}
	return v
}

// inWords describes whether the target was met.
func (v verdict) inWords() string {
	switch {
	case !v.Known:
		return "not measured"
	case v.Reached:
		return "reached"
	}
	return "**not reached**"
}

// targets is the table of all targets.
func (r *report) targets() [][]string {
	rows := [][]string{{"case", "target", "Linnet", "against", "ratio", ""}}
	for i := range r.cases {
		c := &r.cases[i]
		for _, t := range c.Targets {
			v := r.verdict(c, t)
			rows = append(rows, []string{c.Name, v.Target, v.Value, v.Against, v.Ratio, v.inWords()})
		}
	}
	return rows
}
