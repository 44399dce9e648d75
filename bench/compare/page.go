package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
)

// printTables writes the tables for a terminal.
func (r *report) printTables(w io.Writer) error {
	write := func(title string, rows [][]string) error {
		if _, err := fmt.Fprintf(w, "\n%s\n", title); err != nil {
			return err
		}
		tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
		for _, row := range rows {
			if _, err := fmt.Fprintln(tw, strings.Join(row, "\t")); err != nil {
				return err
			}
		}
		return tw.Flush()
	}
	shown := r.shown()
	for i := range shown {
		if err := write(shown[i].Name, r.table(&shown[i])); err != nil {
			return err
		}
	}
	return write("Targets", r.targets())
}

// save writes the results atomically, so that they survive if this process is killed.
func (r *report) save(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil { //nolint:gosec // documentation for everybody
		return err
	}
	b, err := json.MarshalIndent(r, "", " ")
	if err != nil {
		return err
	}
	file := filepath.Join(dir, "results.json")
	if err := os.WriteFile(file+".new", append(b, '\n'), 0o644); err != nil { //nolint:gosec // documentation for everybody
		return err
	}
	return os.Rename(file+".new", file)
}

// write writes the results, the plots and the page.
func (r *report) write(dir string) error {
	if err := r.save(dir); err != nil {
		return err
	}
	files := r.plots()
	files["README.md"] = r.page(sortedKeys(files))
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o644); err != nil { //nolint:gosec // documentation for everybody
			return err
		}
	}
	return nil
}

// plots are all plots by file name.
func (r *report) plots() map[string][]byte {
	files := map[string][]byte{}
	for name, c := range r.charts() {
		files[name] = c.svg()
	}
	for name, c := range r.curves() {
		files[name] = c.svg()
	}
	return files
}

const introduction = `# Benchmarks

<!-- Written by "go run ./bench/compare" from results.json and notes.md; do not edit. -->

Measured on %s with %s. Host: %s.

Each result is the median of %d runs of %s. Every run starts a new broker with logging off and high queue limits. Nothing is stored on
disk unless the row says so; see [the cost of durability](../sizing.md#the-cost-of-durability) for durable messages.

- **Bold** marks the best result in a row. Parentheses mean that messages were lost, duplicated or reordered, or that a run failed.
  A dash means that the broker does not support the case, or that no run completed.
- "p2p" pairs each publisher with one subscriber. "Fan-out" has many subscribers, and "fan-in" many publishers. "Open loop" sends at a
  fixed rate; all other cases send as fast as the broker accepts messages.
- The load generator competes with the broker for CPU, so CPU time per message is a more stable measure than throughput.

To reproduce the results, run ` + "`go run ./bench/compare`" + ` in a clone. It measures every broker that it finds, and prints more metrics
than this page shows. ` + "`-help`" + ` lists its flags, and ` + "`-page`" + ` prints the [saved results](results.json) without measuring. To run a single
case, use ` + "`linnet bench`" + ` with the flags from [its definition](../../bench/compare/cases.go).

`

// usualRuns returns the median number of runs per row.
func (r *report) usualRuns() int {
	ofRow := make(map[string]int)
	for _, m := range r.Results {
		ofRow[m.Case] = max(ofRow[m.Case], m.Run)
	}
	runs := slices.Sorted(maps.Values(ofRow))
	if len(runs) == 0 {
		return 0
	}
	return runs[len(runs)/2]
}

// sections lists the tables of the page, each with its heading and metrics.
var sections = []struct {
	title   string
	columns []string
}{
	{"Messages per second", []string{rate}},
	{"Latency at a fixed rate in microseconds", []string{p50, p99, p999}},
	{"Memory in bytes", []string{eachIdle, eachStored}},
	{"Connections, subscriptions and retained messages per second", []string{connected, subscribed, stored}},
	{"Broker CPU time per message or connection in microseconds", []string{cpu}},
}

// page is the Markdown page.
func (r *report) page(plots []string) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, introduction, r.Date, r.Go, r.Machine, r.usualRuns(), r.Duration)
	compared := r.compared()
	rows := [][]string{{"broker", "version"}}
	for _, name := range compared {
		rows = append(rows, []string{name, r.Versions[name]})
	}
	writeTable(&b, rows)
	if r.notes != "" {
		fmt.Fprintf(&b, "%s\n\n", strings.TrimSpace(r.notes))
	}
	for _, s := range sections {
		if rows := r.comparison(compared, s.columns); len(rows) > 1 {
			fmt.Fprintf(&b, "## %s\n\n", s.title)
			writeTable(&b, rows)
		}
	}
	if rows := r.linnetOnly(); len(rows) > 1 {
		b.WriteString("## Linnet with slow clients, rules and hooks\n\n")
		writeTable(&b, rows)
	}
	b.WriteString("## Plots\n\n")
	for _, name := range plots {
		fmt.Fprintf(&b, "![%s](%s)\n\n", strings.TrimSuffix(name, ".svg"), name)
	}
	return append(bytes.TrimRight(b.Bytes(), "\n"), '\n')
}

// compared returns the names of the brokers that were measured, without variants.
func (r *report) compared() []string {
	var names []string
	for _, b := range r.brokers {
		if !b.Variant && r.Versions[b.Name] != "" {
			names = append(names, b.Name)
		}
	}
	return names
}

// comparison returns a table with a column for each broker, and a row for each case that has one of the
// metrics. Scaling cases appear only in the plots.
func (r *report) comparison(brokers, metrics []string) [][]string {
	rows := [][]string{append([]string{"case"}, brokers...)}
	for _, c := range r.shown() {
		if len(c.Brokers) > 0 || c.Growth {
			continue
		}
		for _, col := range columns(&c) {
			if !slices.Contains(metrics, col.name) || col.name == p99 && c.Config.Rate == 0 {
				continue
			}
			row := []string{c.Name}
			if strings.HasPrefix(col.name, "p") {
				row[0] += ", " + strings.TrimSuffix(col.name, " us")
			}
			for _, name := range brokers {
				row = append(row, r.comparisonCell(name, &c, col))
			}
			rows = append(rows, row)
		}
	}
	return rows
}

// comparisonCell returns one cell of a comparison.
func (r *report) comparisonCell(broker string, c *testCase, col column) string {
	v, ok := r.median(broker, c.Name, col)
	switch {
	case !ok || v == 0:
		return "-"
	case r.faultsOf(broker, c.Name) != "":
		return "(" + col.text(v) + ")"
	case v == r.best(c, col):
		return "**" + col.text(v) + "**"
	}
	return col.text(v)
}

// linnetOnly returns the table of the cases that only variants of Linnet run.
func (r *report) linnetOnly() [][]string {
	metrics := []string{rate, p99, peak, cpu}
	rows := [][]string{append([]string{"case"}, metrics...)}
	for _, c := range r.shown() {
		own := r.own(&c)
		if len(c.Brokers) == 0 || own == "" {
			continue
		}
		row := []string{c.Name}
		for _, name := range metrics {
			cell := "-"
			if slices.ContainsFunc(columns(&c), func(col column) bool { return col.name == name }) {
				cell = r.comparisonCell(own, &c, columnNamed(name))
			}
			row = append(row, strings.Trim(cell, "*"))
		}
		rows = append(rows, row)
	}
	return rows
}

// writeTable writes rows as a Markdown table. The first row is the header.
func writeTable(b *bytes.Buffer, rows [][]string) {
	for i, row := range rows {
		fmt.Fprintf(b, "| %s |\n", strings.Join(row, " | "))
		if i == 0 {
			fmt.Fprintf(b, "|%s\n", strings.Repeat("---|", len(row)))
		}
	}
	b.WriteByte('\n')
}
