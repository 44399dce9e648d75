package main

import (
	"bytes"
	"cmp"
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
	if r.headlines {
		return write("README", r.headlinesQuote().rows)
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
	file := filepath.Join(dir, r.file())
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
	files, err := r.files(dir)
	if err != nil {
		return err
	}
	for path, content := range files {
		if err := os.WriteFile(path, content, 0o644); err != nil { //nolint:gosec // documentation for everybody
			return err
		}
	}
	return nil
}

// files returns the plots and the page by path. Published results also appear in the pages that quote them.
func (r *report) files(dir string) (map[string][]byte, error) {
	files := map[string][]byte{}
	if !r.headlines {
		plots := r.plots()
		files[filepath.Join(dir, "README.md")] = r.page(sortedKeys(plots))
		for name, content := range plots {
			files[filepath.Join(dir, name)] = content
		}
	}
	if filepath.Clean(dir) != filepath.FromSlash(publishedDir) {
		return files, nil
	}
	quoting, err := r.quotingPages()
	maps.Copy(files, quoting)
	return files, err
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

This run measured Linnet at commit %s, on %s, with %s. Host: %s.
**The [README's table](../../README.md#performance) is from a newer, shorter run.** Where both have a result, use the README's. The hosts differ in speed, so compare only ratios.

Each result is the median of %d runs, and ± is half of their range. The brokers take turns, and every run starts a new process with logging off and high
queue limits. Message rates are measured for about %s.

- **Bold** marks the best result in a row. *Ratio* is Linnet's result divided by the best other one, and says whether Linnet is ahead, behind, or within the
  noise, which means that the ranges overlap.
- Parentheses mean that messages were lost, duplicated or reordered, or that a run failed. Such a result is never bold, but counts for the ratio.
  A dash means that no run completed.
- *n* is the number of runs, if a case had fewer than usual. The noise of a single run is unknown, so its ratio says "one run".

`

const closing = `## Reproduce the results

[results.json](results.json) has every run, with more metrics. Run a section's command in a clone, or ` + "`-cases page`" + ` for all of them and the feature benchmarks; see
[Running benchmarks](../dev/benchmarks.md).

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

// page is the Markdown page.
func (r *report) page(plots []string) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, introduction, r.Commit, r.Date, r.Go, r.Machine, r.usualRuns(), r.Duration)
	for i := range sections {
		s := &sections[i]
		rows := r.comparison(s)
		if len(rows) == 1 {
			continue
		}
		fmt.Fprintf(&b, "## %s\n\n%s\n\n", s.title, s.about)
		writeTable(&b, rows)
		fmt.Fprintf(&b, "`%s`\n\n", commandFor(s.selector()))
		if s.notes && r.notes != "" {
			fmt.Fprintf(&b, "%s\n\n", strings.TrimSpace(r.notes))
		}
	}
	b.WriteString(closing)
	var versions [][]string
	for _, name := range sortedKeys(r.Versions) {
		versions = append(versions, []string{product(name), r.Versions[name]})
	}
	writeTable(&b, slices.Insert(slices.CompactFunc(versions, slices.Equal), 0, []string{"Broker", "Version"}))
	for _, name := range plots {
		fmt.Fprintf(&b, "- Plot: [%s](%s)\n", strings.TrimSuffix(name, ".svg"), name)
	}
	return append(bytes.TrimRight(b.Bytes(), "\n"), '\n')
}

var products = map[string]string{"linnet": "Linnet", "released": "Last release", "mosquitto": "Mosquitto", "flashmq": "FlashMQ", "nats": "NATS JetStream", "hivemq": "HiveMQ CE"}

// product returns the name on the page of a broker and its variants.
func product(broker string) string {
	base, _, _ := strings.Cut(broker, "-")
	return cmp.Or(products[base], broker)
}

// columnsOf returns the names of a section's brokers. By default, they are all that were measured, without variants.
func (r *report) columnsOf(s *section) []string {
	if s.brokers != nil {
		return s.brokers
	}
	var names []string
	for _, b := range r.brokers {
		if !b.Variant && r.Versions[b.Name] != "" {
			names = append(names, b.Name)
		}
	}
	return names
}

// comparison returns a section's table, with a column for each broker and the rows that were measured.
func (r *report) comparison(s *section) [][]string {
	brokers, head := r.columnsOf(s), []string{"Case"}
	for _, name := range brokers {
		head = append(head, product(name))
	}
	rows, shown := [][]string{append(head, "Ratio")}, r.shown()
	for _, p := range s.rows {
		i := slices.IndexFunc(shown, func(c testCase) bool { return c.Name == p.name })
		if i < 0 {
			continue
		}
		row, col := []string{p.label}, columnNamed(p.column)
		for _, name := range brokers {
			row = append(row, r.comparisonCell(name, &shown[i], col))
		}
		rows = append(rows, append(row, r.ratioCell(&shown[i], col)))
	}
	return rows
}

// medianCell returns a broker's median, marked if it is the best or has faults.
func (r *report) medianCell(broker string, c *testCase, col column) string {
	switch v, measured := r.median(broker, c.Name, col); {
	case col.name == written && measured: // 0 is a result, and the best one
		return col.text(v)
	case col.name == lost && measured && r.faultsOf(broker, c.Name) == "":
		return "**0**"
	case col.name == lost && measured && v > 0:
		return col.text(v)
	case col.name == lost && measured: // the median hides a run with a fault
		return "(0)"
	case v <= 0:
		return "-"
	case r.faultsOf(broker, c.Name) != "":
		return "(" + col.rounded(v) + ")"
	case v == r.best(c, col):
		return "**" + col.rounded(v) + "**"
	default:
		return col.rounded(v)
	}
}

// comparisonCell returns a broker's median and its noise.
func (r *report) comparisonCell(broker string, c *testCase, col column) string {
	return r.medianCell(broker, c, col) + r.noise(r.values(broker, c.Name, col), col)
}

// noise returns what follows the median of sorted values: their range, and their number if that is less than usual.
func (r *report) noise(all []float64, col column) (text string) {
	v, _ := medianOf(all)
	if v <= 0 {
		return ""
	}
	if low, high := slices.Min(all), slices.Max(all); high-low > 2*v { // more than ±100%
		text = fmt.Sprintf(", from %s to %s", col.text(low), col.text(high))
	} else if len(all) > 1 {
		text = fmt.Sprintf(" ±%.0f%%", 50*(high-low)/v)
	}
	if len(all) < r.usualRuns() {
		text += fmt.Sprintf(", n=%d", len(all))
	}
	return text
}

// ratioCell compares Linnet with the best other broker.
func (r *report) ratioCell(c *testCase, col column) string {
	own, ok := r.faultlessMedian(r.own(c), c.Name, col)
	other, name := r.bestOther(c, col, r.median) // leaving out one with faults would flatter Linnet
	if !ok || other == 0 {
		return "-"
	}
	ours, theirs, rank := r.values(r.own(c), c.Name, col), r.values(name, c.Name, col), "behind"
	switch {
	case len(ours) == 1:
		rank = "one run"
	case slices.Min(ours) <= slices.Max(theirs) && slices.Min(theirs) <= slices.Max(ours):
		rank = "within noise"
	case (own < other) == col.less:
		rank = "ahead"
	}
	return fmt.Sprintf("%.3g, %s", own/other, rank)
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
