package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/bench/loadgen"
)

// report holds all measurements and a description of the host.
type report struct {
	Date     string            `json:"date"`
	Machine  string            `json:"machine"`
	Go       string            `json:"go"`
	Commit   string            `json:"commit,omitempty"`
	Versions map[string]string `json:"versions"`
	Duration string            `json:"duration"`
	Results  []measurement     `json:"results"`
	Features featureRun        `json:"features,omitzero"`

	headlines bool       // it is the README's run
	cases     []testCase // all defined cases
	brokers   []broker   // all defined brokers
	notes     string     // commentary on the results
	began     featureRun // the date, host and commit of this process, before its results change the working tree
}

// measurement is the result of one run.
type measurement struct {
	Broker string          `json:"broker"`
	Case   string          `json:"case"`
	Run    int             `json:"run"`
	Result *loadgen.Result `json:"result"`
}

// newReport returns an empty report, or loads the one in the output directory.
func newReport(o *options, all []testCase, brokers []broker) (*report, error) {
	r := &report{
		Date: time.Now().UTC().Format(time.DateOnly), Machine: machine(), Go: runtime.Version(), Commit: commit(),
		Versions: map[string]string{}, Duration: o.duration.String(), headlines: o.headlines, cases: all, brokers: brokers,
	}
	r.began = featureRun{Date: r.Date, Machine: r.Machine, Commit: r.Commit}
	notes, err := os.ReadFile(filepath.Join(o.out, "notes.md"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	r.notes = string(notes)
	if !o.resume && !o.page {
		return r, nil
	}
	b, err := os.ReadFile(filepath.Join(o.out, r.file()))
	switch {
	case errors.Is(err, fs.ErrNotExist) && o.resume:
		return r, nil
	case err != nil:
		return nil, err
	}
	if err := json.Unmarshal(b, r); err != nil {
		return nil, fmt.Errorf("%s: %w", r.file(), err)
	}
	return r, nil
}

// file returns the name of the results file.
func (r *report) file() string {
	if r.headlines {
		return headlinesFile
	}
	return "results.json"
}

// has reports whether a run was measured.
func (r *report) has(broker, name string, run int) bool {
	return slices.ContainsFunc(r.Results, func(m measurement) bool {
		return m.Broker == broker && m.Case == name && m.Run == run
	})
}

// brokersFor returns the brokers to list for a case: those that were measured and, if there are any, those
// that cannot run it.
func (r *report) brokersFor(c *testCase) []broker {
	if !slices.ContainsFunc(r.Results, func(m measurement) bool { return m.Case == c.Name }) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.brokers), func(b broker) bool {
		_, measured := r.median(b.Name, c.Name, columnNamed(rate))
		failed := r.faultsOf(b.Name, c.Name) != ""
		return !measured && !failed && (!c.includes(&b) || b.cannot(c) == "" || r.Versions[b.Name] == "")
	})
}

// shown returns the cases that were measured.
func (r *report) shown() []testCase {
	return slices.DeleteFunc(slices.Clone(r.cases), func(c testCase) bool { return len(r.brokersFor(&c)) == 0 })
}

// machine describes the processor and the system.
func machine() string {
	model := runtime.GOARCH
	if b, err := os.ReadFile("/proc/cpuinfo"); err == nil {
		for line := range strings.Lines(string(b)) {
			if name, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(name) == "model name" {
				model = strings.TrimSpace(value)
				break
			}
		}
	}
	kernel := runtime.GOOS
	if b, err := os.ReadFile("/proc/sys/kernel/osrelease"); err == nil {
		kernel += " " + strings.TrimSpace(string(b))
	}
	return fmt.Sprintf("%s, %d CPUs, %s; brokers and load generator share it", model, runtime.NumCPU(), kernel)
}

// commit returns the checked-out commit, "" outside a repository.
func commit() string {
	out, err := exec.Command("git", "describe", "--always", "--dirty").Output() //nolint:noctx // it is local and short
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(out))
}

// values returns the sorted values of one metric from a broker's completed runs.
func (r *report) values(broker, name string, c column) (all []float64) {
	for _, m := range r.Results {
		if m.Broker == broker && m.Case == name && m.Result.Error == "" {
			all = append(all, c.value(m.Result))
		}
	}
	slices.Sort(all)
	return all
}

// median returns the median of the values, and whether there was one.
func (r *report) median(broker, name string, c column) (float64, bool) {
	return medianOf(r.values(broker, name, c))
}

// medianOf returns the median of sorted values, and whether there was one.
func medianOf(values []float64) (float64, bool) {
	n := len(values)
	if n == 0 {
		return 0, false
	}
	return (values[(n-1)/2] + values[n/2]) / 2, true
}

// faultlessMedian returns the median, provided that none of the broker's runs had a fault.
func (r *report) faultlessMedian(broker, name string, c column) (float64, bool) {
	if r.faultsOf(broker, name) != "" {
		return 0, false
	}
	return r.median(broker, name, c)
}

// best returns the best median of all brokers without faults, 0 if there is
// none above 0.
func (r *report) best(t *testCase, c column) (best float64) {
	for _, b := range r.brokersFor(t) {
		v, ok := r.faultlessMedian(b.Name, t.Name, c)
		if ok && v > 0 && (best == 0 || (v < best) == c.less) {
			best = v
		}
	}
	return best
}

// table returns the rows for a case: a header, and one row per broker. A value that is not the best is
// followed by its ratio to the best.
func (r *report) table(t *testCase) [][]string {
	cols := columns(t)
	head := []string{"broker"}
	for _, c := range cols {
		head = append(head, c.name)
	}
	rows := [][]string{append(head, "faults")}
	for _, b := range r.brokersFor(t) {
		row := []string{b.Name}
		for _, c := range cols {
			row = append(row, r.cell(b.Name, t, c))
		}
		said := r.faultsOf(b.Name, t.Name)
		if why := b.cannot(t); why != "" {
			said = why
		}
		rows = append(rows, append(row, said))
	}
	return rows
}

func (r *report) cell(broker string, t *testCase, c column) string {
	v, ok := r.median(broker, t.Name, c)
	if !ok {
		return "-"
	}
	s := fmt.Sprintf(c.format, v)
	if best := r.best(t, c); best > 0 && v != best && v > 0 {
		s += fmt.Sprintf(" (x%.2g)", v/best)
	}
	if t.Repeat > 1 && c.name == p99 {
		s += " " + r.quartiles(broker, t.Name, c)
	}
	return s
}

// faults describes what went wrong in a run, or returns "".
func faults(res *loadgen.Result) string {
	var all []string
	for _, f := range []struct {
		name string
		n    int64
	}{{"lost", res.Lost}, {"disordered", res.OrderViolations()}, {"repeated", repeated(res)}, {"corrupt", res.Corrupt}, {"unacknowledged", res.Unacknowledged}} {
		if f.n > 0 {
			all = append(all, fmt.Sprintf("%s %d", f.name, f.n))
		}
	}
	if res.Error != "" {
		first, _, _ := strings.Cut(res.Error, "\n")
		all = append(all, first)
	}
	return strings.Join(all, ", ")
}

// repeated returns the number of duplicates that violate the protocol. QoS 1 allows duplicates.
func repeated(res *loadgen.Result) int64 {
	if res.QoS == 1 {
		return 0
	}
	return res.Duplicates
}

// faultsOf joins the faults of all runs of a broker.
func (r *report) faultsOf(broker, name string) string {
	var all []string
	for _, m := range r.Results {
		if m.Broker != broker || m.Case != name {
			continue
		}
		if f := faults(m.Result); f != "" && !slices.Contains(all, f) {
			all = append(all, f)
		}
	}
	return strings.Join(all, "; ")
}
