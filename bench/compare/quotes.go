package main

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"slices"
)

// Other pages quote the published results only in tables, which this file writes.

const (
	publishedDir = "docs/benchmarks"
	readmePage   = "README.md"
	sizingPage   = "docs/scale/sizing.md"
	featuresPage = "docs/reference/benchmarks-features.md"
)

// quote is a table of results in a handwritten page.
type quote struct {
	page, id string
	rows     [][]string
	about    string   // text before the commands
	commands []string // those that measure the rows
}

// mark returns the paragraph that precedes the table and its commands.
func (q *quote) mark() string {
	flags := "-page"
	if q.page == readmePage {
		flags = "-headlines -page"
	}
	return fmt.Sprintf("<!-- %s: \"go run ./bench/compare %s\" writes this; do not edit. -->\n\n", q.id, flags)
}

// text returns three paragraphs: the mark, the table and the commands.
func (q *quote) text() []byte {
	b := bytes.NewBufferString(q.mark())
	writeTable(b, q.rows)
	b.WriteString(q.about)
	bullet := ""
	if len(q.commands) > 1 {
		bullet = "- "
	}
	for _, line := range q.commands {
		fmt.Fprintf(b, "%s`%s`\n", bullet, line)
	}
	b.WriteByte('\n')
	return b.Bytes()
}

// quotes returns the tables that handwritten pages have from this report.
func (r *report) quotes() ([]quote, error) {
	if r.headlines {
		return []quote{r.headlinesQuote()}, nil
	}
	run := [][]string{{"Date", "Commit", "Host"}, {r.Features.Date, r.Features.Commit, r.Features.Machine}}
	all := []quote{
		{page: sizingPage, id: "workloads", rows: r.workloads(), commands: []string{commandFor(fleetSection.selector())}},
		{page: featuresPage, id: "run", rows: run, commands: []string{commandFor(featurePart)}},
	}
	for i := range features {
		q, err := r.featureQuote(&features[i])
		if err != nil {
			return nil, err
		}
		all = append(all, q)
	}
	return all, nil
}

// quotingPages returns the handwritten pages by path, with their tables replaced.
func (r *report) quotingPages() (map[string][]byte, error) {
	quotes, err := r.quotes()
	if err != nil {
		return nil, err
	}
	pages := map[string][]byte{}
	for _, q := range quotes {
		if pages[q.page] == nil {
			if pages[q.page], err = os.ReadFile(q.page); err != nil {
				return nil, err
			}
		}
		before, old, found := bytes.Cut(pages[q.page], []byte(q.mark()))
		paragraphs := bytes.SplitN(old, []byte("\n\n"), 3)
		if !found || len(paragraphs) < 3 {
			return nil, fmt.Errorf("%s needs the line %q, followed by a table, its commands and further text", q.page, q.mark())
		}
		pages[q.page] = slices.Concat(before, q.text(), paragraphs[2])
	}
	return pages, nil
}

// workloads returns the sizing guide's table.
func (r *report) workloads() [][]string {
	rows := [][]string{{"Example workload", "Memory in MB", "Peak", "CPU µs per message", "Cores"}}
	for _, w := range []struct{ label, name string }{
		{"1,000 TLS devices with passwords and durable sessions, 1,000 QoS 1 messages per second to a backend", smallFleet},
		{"15,000 such devices, 5,000 messages per second", durableFleet},
		{"The same rate from 3,000 devices, while a subscriber is offline, so that every message is stored", syncedFleet},
	} {
		c, megabytes, cost := r.caseNamed(w.name), columnNamed(memory), columnNamed(cpu)
		size, _ := r.median(r.own(c), c.Name, megabytes)
		highest, _ := r.median(r.own(c), c.Name, columnNamed(peak))
		if each, measured := r.median(r.own(c), c.Name, cost); measured {
			rows = append(rows, []string{w.label, megabytes.rounded(size), megabytes.rounded(highest), cost.rounded(each), fmt.Sprintf("%.2f", each*c.Config.Rate/1e6)})
		}
	}
	return rows
}

// featureQuote returns a feature's table.
func (r *report) featureQuote(f *feature) (quote, error) {
	q := quote{page: featuresPage, id: f.id, rows: [][]string{f.head}}
	for _, c := range f.commands {
		q.commands = append(q.commands, c.line)
		for _, row := range c.rows {
			line, err := r.featureRow(&row, r.outputsOf(c.line), len(f.head)-1)
			if err != nil {
				return q, err
			}
			q.rows = append(q.rows, line)
		}
	}
	return q, nil
}

// featureRow returns a row's label, which says how many runs failed, and the cells of the other runs.
func (r *report) featureRow(row *outputRow, runs []output, width int) ([]string, error) {
	columns, failed := make([][]float64, width), 0
	for _, o := range runs {
		if o.Error != "" {
			failed++
			continue
		}
		cells, err := row.cells(&o)
		if err != nil {
			return nil, err
		}
		for i, v := range cells {
			columns[i] = append(columns[i], v)
		}
	}
	line := []string{row.label}
	if failed > 0 {
		line[0] += fmt.Sprintf(" (**%d of %d runs failed**)", failed, len(runs))
	}
	for _, values := range columns {
		slices.Sort(values)
		line = append(line, r.featureCell(values))
	}
	return line, nil
}

// featureCell returns the median of sorted values, and its noise.
func (r *report) featureCell(values []float64) string {
	col := column{format: "%.2f"}
	if !slices.ContainsFunc(values, func(v float64) bool { return v != math.Trunc(v) }) {
		col.format = "%.0f" // the command printed no decimals
	}
	switch v, measured := medianOf(values); {
	case !measured:
		return ""
	case v <= 0: // a difference of two measurements
		return col.text(v)
	default:
		return col.rounded(v) + r.noise(values, col)
	}
}

// caseNamed returns a case. Its name is a constant of this program.
func (r *report) caseNamed(name string) *testCase {
	return &r.cases[slices.IndexFunc(r.cases, func(c testCase) bool { return c.Name == name })]
}
