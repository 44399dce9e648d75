package main

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/linnetmq/linnet/bench/loadgen"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
)

// sampled is a report of invented results.
func sampled() *report {
	r := &report{Date: "2026-01-02", Versions: map[string]string{"one": "1", "two": "2", "four": "4"}}
	r.brokers = []broker{
		{Name: "one", Build: "./x"},
		{Name: "two"},
		{Name: "three <&>"},
		{Name: "four", Transports: []string{"ws"}},
		{Name: "five"},
		{Name: "own", Build: "./x", Variant: true},
	}
	r.cases = times{duration: time.Second, idle: time.Second}.fill(cases(times{duration: time.Second, idle: time.Second}))
	for i := range 3 {
		for _, c := range r.cases {
			if len(c.Brokers) > 0 {
				continue
			}
			r.add("one", c.Name, &loadgen.Result{
				MessagesPerSecond: float64(1000 * (i + 1)), BrokerCPU: 1, Latency: &loadgen.Latency{P50: 10, P99: 20, P999: 30, Max: 40},
				Figures: []loadgen.Figure{{Name: "memory per connection", Value: 1000}},
			})
			r.add("two", c.Name, &loadgen.Result{
				MessagesPerSecond: 1250, BrokerCPU: 1.5, Latency: &loadgen.Latency{P50: 5, P99: 200, P999: 300, Max: 400},
				Figures: []loadgen.Figure{{Name: "memory per connection", Value: 250}},
			})
			r.add("three <&>", c.Name, &loadgen.Result{Error: "it ended\nat once"})
			r.add("five", c.Name, &loadgen.Result{MessagesPerSecond: 9e9, Lost: 7})
		}
	}
	return r
}

func (r *report) add(broker, name string, res *loadgen.Result) {
	r.Results = append(r.Results, measurement{Broker: broker, Case: name, Run: 1, Result: res})
}

func (r *report) named(t *testing.T, name string) *testCase {
	t.Helper()
	for i := range r.cases {
		if r.cases[i].Name == name {
			return &r.cases[i]
		}
	}
	t.Fatalf("no case is called %q", name)
	return nil
}

func TestTable(t *testing.T) {
	t.Parallel()
	r := sampled()
	got := r.table(r.named(t, "p2p QoS 0, 16 B, 10 pairs"))
	want := [][]string{
		{"broker", "msg/s", "broker CPU us/msg", "client CPU us/msg", "memory MB", "peak MB", "faults"},
		{"one", "2000", "1.00", "0.00", "0.0", "0.0", ""},
		{"two", "1250 (x0.62)", "1.50 (x1.5)", "0.00", "0.0", "0.0", ""},
		{"three <&>", "-", "-", "-", "-", "-", "it ended"},
		{"four", "-", "-", "-", "-", "-", "not set up for tcp"},
		{"five", "9000000000 (x4.5e+06)", "0.00", "0.00", "0.0", "0.0", "lost 7"}, // not the best, for it lost some
	}
	if len(got) != len(want) {
		t.Fatalf("%d rows: %q", len(got), got)
	}
	for i := range want {
		if strings.Join(got[i], "|") != strings.Join(want[i], "|") {
			t.Errorf("row %d is %q, want %q", i, got[i], want[i])
		}
	}
}

func TestVerdict(t *testing.T) {
	t.Parallel()
	r := sampled()
	c := r.named(t, "p2p QoS 0, 16 B, 10 pairs")
	r.add("one", "base", &loadgen.Result{MessagesPerSecond: 2200})
	tests := []struct {
		name    string
		t       target
		want    verdict
		spoiled bool
	}{
		{"more is better", target{Column: rate, Factor: 1.5}, verdict{"msg/s: at least 1.5 x", "2000", "1250 (two)", "1.60", true, true}, false},
		{"not enough", target{Column: rate, Factor: 2}, verdict{"msg/s: at least 2 x", "2000", "1250 (two)", "1.60", true, false}, false},
		{"just enough", target{Column: rate, Factor: 1.6}, verdict{"msg/s: at least 1.6 x", "2000", "1250 (two)", "1.60", true, true}, false},
		{"less is better", target{Column: cpu, Factor: 0.7}, verdict{"broker CPU us/msg: at most 0.7 x", "1.00", "1.50 (two)", "0.67", true, true}, false},
		{"too much", target{Column: cpu, Factor: 0.5}, verdict{"broker CPU us/msg: at most 0.5 x", "1.00", "1.50 (two)", "0.67", true, false}, false},
		{"own figure", target{Column: rate, Factor: 0.9, Case: "base"}, verdict{"msg/s: at least 0.9 x", "2000", "2200 (own baseline)", "0.91", true, true}, false},
		{"own figure of nobody", target{Column: rate, Factor: 0.9, Case: "nothing"}, verdict{"msg/s: at least 0.9 x", "2000", "-", "-", false, false}, false},
		{"limit", target{Column: cpu, Limit: 1}, verdict{"broker CPU us/msg: at most 1.00", "1.00", "-", "-", true, true}, false},
		{"beyond the limit", target{Column: cpu, Limit: 0.9}, verdict{"broker CPU us/msg: at most 0.90", "1.00", "-", "-", true, false}, false},
		{"fast but lossy", target{Column: rate, Factor: 1.5}, verdict{"msg/s: at least 1.5 x", "2000", "1250 (two)", "1.60", true, false}, true},
	}
	for _, tt := range tests { // one after another: the last adds a fault
		if tt.spoiled {
			r.add("one", c.Name, &loadgen.Result{MessagesPerSecond: 2000, BrokerCPU: 1, Lost: 1})
		}
		if got := r.verdict(c, tt.t); got != tt.want {
			t.Errorf("%s: %+v, want %+v", tt.name, got, tt.want)
		}
	}
}

func TestPage(t *testing.T) {
	t.Parallel()
	r := sampled()
	page := string(r.page(nil))
	for _, want := range []string{
		"| QoS 0, CPU µs per message | **1.00** ±0% | 1.50 ±0% | - | 0.667, ahead |",
		"| QoS 0, median latency in µs | 10 ±0% | **5** ±0% | - | 2, behind |",
		"| New TCP connections per second | **2,000** ±50% | 1,250 ±0% | - | 2.22e-07, behind |", // the one that loses messages
	} {
		if !strings.Contains(page, want) {
			t.Errorf("page without %q:\n%s", want, page)
		}
	}
	r.Results = slices.DeleteFunc(r.Results, func(m measurement) bool { return m.Broker == "five" })
	if got := r.ratioCell(r.named(t, "connect"), columnNamed(connected)); got != "1.6, within noise" {
		t.Errorf("overlapping ranges: %s", got)
	}
	for _, s := range sections {
		for _, row := range s.rows {
			if !slices.ContainsFunc(columns(r.named(t, row.name)), func(c column) bool { return c.name == row.column }) {
				t.Errorf("%s has no column %s", row.name, row.column)
			}
		}
	}
}

func TestRounded(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		column string
		value  float64
		want   string
	}{{cpu, 113.4, "113"}, {cpu, 82.46, "82.5"}, {cpu, 1.234, "1.23"}, {cpu, 0.1234, "0.12"}, {rate, 57_649, "57,600"}, {rate, 12.3, "12"}} {
		if got := columnNamed(tt.column).rounded(tt.value); got != tt.want {
			t.Errorf("%s of %v is %q, want %q", tt.column, tt.value, got, tt.want)
		}
	}
}

func TestUsualRuns(t *testing.T) {
	r := new(report)
	if got := r.usualRuns(); got != 0 {
		t.Errorf("%d runs of nothing", got)
	}
	for name, runs := range map[string]int{"once": 1, "a": 3, "b": 3, "c": 3, "often": 9} {
		for run := range runs {
			r.Results = append(r.Results, measurement{Case: name, Run: run + 1})
		}
	}
	if got := r.usualRuns(); got != 3 {
		t.Errorf("%d runs, want those of most rows, 3", got)
	}
}

// Every target speaks of a column and an own case that exist, and every own
// case of brokers that do.
func TestCasesAreWhole(t *testing.T) {
	t.Parallel()
	for _, list := range []func(times) []testCase{cases, headlineCases} {
		checkCases(t, list(times{duration: time.Second, idle: time.Second}))
	}
}

func checkCases(t *testing.T, all []testCase) {
	t.Helper()
	brokers, err := readBrokers("")
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]bool{}
	for _, c := range all {
		if names[c.Name] {
			t.Errorf("two cases are called %q", c.Name)
		}
		names[c.Name] = true
	}
	for _, c := range all {
		for _, target := range c.Targets {
			columnNamed(target.Column)
			if target.Case != "" && !names[target.Case] {
				t.Errorf("%s: no case is called %q", c.Name, target.Case)
			}
			if (target.Factor > 0) == (target.Limit > 0) {
				t.Errorf("%s: want either a factor or a limit: %+v", c.Name, target)
			}
		}
		for _, name := range c.Brokers {
			if !slices.ContainsFunc(brokers, func(b broker) bool { return b.Name == name }) {
				t.Errorf("%s: no broker is called %q", c.Name, name)
			}
		}
	}
}

func TestPageShowsUncertainResults(t *testing.T) {
	t.Parallel()
	r := sampled()
	c, col := r.named(t, "connect"), columnNamed(connected)
	r.Results = nil
	r.add("one", c.Name, &loadgen.Result{MessagesPerSecond: 1000})
	r.add("two", c.Name, &loadgen.Result{MessagesPerSecond: 2000})
	if got := r.ratioCell(c, col); got != "0.5, one run" {
		t.Errorf("a single run: %s", got)
	}
	r.add("one", c.Name, &loadgen.Result{MessagesPerSecond: 900})
	r.add("one", c.Name, &loadgen.Result{MessagesPerSecond: 50_000})
	if got := r.comparisonCell("one", c, col); got != "1,000, from 900 to 50,000" {
		t.Errorf("an outlier: %s", got)
	}
}

func TestSelectCases(t *testing.T) {
	t.Parallel()
	all := cases(times{duration: time.Second, idle: time.Second})
	first := all[0].Name
	chosen, err := selectCases(all, "200k retained of 64 B;p2p QoS 2, 256 B, 10 pairs;retained")
	var names []string
	for _, c := range chosen {
		names = append(names, c.Name)
	}
	if got := strings.Join(names, ";"); err != nil || got != "p2p QoS 2, 256 B, 10 pairs;200k retained of 64 B;200k retained of 64 B, on disk" {
		t.Errorf("chosen %q, error %v", got, err)
	}
	if all[0].Name != first {
		t.Errorf("the list of all cases, from which the page is written, starts with %q instead of %q", all[0].Name, first)
	}
}

func TestReadStresser(t *testing.T) {
	t.Parallel()
	const out = `
# Results
Published Messages: 1000 (100%)
Received Messages:  990 (99%)
Completed:          10 (100%)

# Publishing Throughput
Fastest: 300 msg/sec
Slowest: 100 msg/sec
Median: 200 msg/sec

# Receiving Througput
Fastest: 30 msg/sec
Slowest: 10 msg/sec
Median: 20 msg/sec
`
	var res loadgen.Result
	if err := readStresser(out, &res); err != nil {
		t.Fatal(err)
	}
	if res.Lost != 10 || res.Figure("publish median") != 200 || res.Figure("receive slowest") != 10 {
		t.Errorf("read %+v", res)
	}
	if readStresser("panic: sorry", &res) == nil {
		t.Error("what is no summary is read as one")
	}
}

// A load generator that cannot be run, or fails, is told as a fault.
func TestStresserFails(t *testing.T) {
	t.Parallel()
	need.Unix(t, "the false command")
	failing, err := exec.LookPath("false")
	if err != nil {
		t.Fatal(err)
	}
	missing := filepath.Join(t.TempDir(), "missing")
	for tool, says := range map[string]string{missing: "no such file", failing: "exit status 1"} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		i := &instance{url: "tcp://" + l.Addr().String(), dir: t.TempDir()}
		c := stresserCases(tool)[0]
		if res := stress(t.Context(), &c, i); !strings.Contains(res.Error, says) {
			t.Errorf("%s: error %q, want %q", tool, res.Error, says)
		}
		_ = l.Close() // nobody asks it
	}
}

func TestChartsAreXML(t *testing.T) {
	t.Parallel()
	plots := sampled().plots()
	if len(plots) != 7 {
		t.Fatalf("plots %v, want 7", sortedKeys(plots))
	}
	for name, svg := range plots {
		d := xml.NewDecoder(bytes.NewReader(svg))
		elements := 0
		for {
			token, err := d.Token()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if _, ok := token.(xml.StartElement); ok {
				elements++
			}
		}
		if escaped := strings.Contains(string(svg), "three &lt;&amp;&gt;"); elements < 10 || !strings.HasPrefix(name, "growth") && !escaped {
			t.Errorf("%s has %d elements:\n%s", name, elements, svg)
		}
	}
}

func TestBarsKeepProportion(t *testing.T) {
	t.Parallel()
	c := chart{groups: []group{{values: []float64{0, 1, 2, 4}}}}
	if c.width(0) != 0 || c.width(4) != barWidth || c.width(1) != barWidth/4 {
		t.Errorf("widths %v, %v, %v", c.width(0), c.width(1), c.width(4))
	}
	c.log = true
	if uneven := (c.width(2) - c.width(1)) - (c.width(4) - c.width(2)); c.width(4) != barWidth || c.width(1) <= 0 || math.Abs(uneven) > 0.001 {
		t.Errorf("logarithmic widths %v, %v, %v", c.width(1), c.width(2), c.width(4))
	}
}

func TestBrokers(t *testing.T) {
	t.Parallel()
	all, err := readBrokers("")
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range all {
		for _, transport := range []string{"tcp", "tls", "ws"} {
			p := templateData{Bin: "/bin/b", Dir: "/d", Config: "/d/c", Transport: transport, TCP: 1001, TLS: 1002, WS: 1003, Other: 1004}
			text, err := p.expand(strings.Join(append(b.Command, b.Config...), "\n"))
			setUp := !b.Variant && b.cannot(&testCase{Transport: transport}) == ""
			if err != nil || setUp && !strings.Contains(text, fmt.Sprint(p.port())) || strings.Contains(text, "{{.") {
				t.Errorf("%s by %s: %v\n%s", b.Name, transport, err, text)
			}
		}
	}
	file := filepath.Join(t.TempDir(), "more.json")
	write := func(s string) {
		if err := os.WriteFile(file, []byte(s), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(`[{"name": "mosquitto", "command": ["x"]}, {"name": "new", "command": ["y"]}]`)
	more, err := readBrokers(file)
	if err != nil || len(more) != len(all)+1 || more[len(more)-2].Command[0] != "x" {
		t.Errorf("error %v, brokers %+v", err, more)
	}
	for _, bad := range []string{"", `[{"name": "a"}]`, `[{"name": "a", "command": ["b"], "port": 1}]`} {
		write(bad)
		if _, err := readBrokers(file); err == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}

func TestWrongUsage(t *testing.T) {
	t.Parallel()
	missing := filepath.Join(t.TempDir(), "missing")
	for args, says := range map[string]string{
		"-runs 0":             "at least one run",
		"x":                   "no arguments",
		"-bin x":              "name=path",
		"-cases nothing":      "unknown pattern or case",
		"-brokers nobody":     `unknown broker "nobody"`,
		"-file " + missing:    syscall.ENOENT.Error(),
		"-brokers nanomq-not": "unknown broker",
	} {
		err := run(t.Context(), strings.Fields(args), io.Discard, io.Discard)
		if err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v, want %q", args, err, says)
		}
	}
}

func TestBrokerThatDoesNotStart(t *testing.T) {
	t.Parallel()
	need.Unix(t, "sh")
	tests := []struct {
		name    string
		command []string
		says    string
	}{
		{"missing", []string{filepath.Join(t.TempDir(), "missing")}, "no such file"},
		{"ends", []string{"sh", "-c", "echo sorry"}, "sorry"},
		{"bad template", []string{"{{.Nothing}}"}, "Nothing"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			b := contender{Name: "b", Command: tt.command}
			res := measureOne(t.Context(), &b, &testCase{Config: loadgen.Config{Pattern: "p2p"}})
			if !strings.Contains(res.Error, tt.says) {
				t.Errorf("error %q, want %q", res.Error, tt.says)
			}
		})
	}
}

// A real comparison, of the broker with the test broker; cut off, resumed, and
// with another case later.
func TestCompare(t *testing.T) {
	need.FullRun(t)
	t.Chdir("../..") // as the command is run
	dir := t.TempDir()
	file, out := filepath.Join(dir, "brokers.json"), filepath.Join(dir, "out")
	twin := `[{"name": "twin", "build": "./bench/testbroker", "command": ["{{.Bin}}", "-listen", "127.0.0.1:{{.TCP}}"], "transports": ["tcp"], "cannot": {"shared": "it has no time"}}]`
	if err := os.WriteFile(file, []byte(twin), 0o600); err != nil {
		t.Fatal(err)
	}
	linnet, testBroker := program.Linnet(t), program.TestBroker(t)
	ctx := t.Context()
	compare := func(ctx context.Context, args ...string) (*report, string, error) {
		var tables, progress bytes.Buffer
		all := append([]string{"-file", file, "-bin", "linnet=" + linnet, "-brokers", "linnet,twin", "-resume", "-runs", "2", "-duration", "500ms", "-out", out}, args...)
		err := run(ctx, all, &tables, &progress)
		b, readErr := os.ReadFile(filepath.Join(out, "results.json"))
		if readErr != nil {
			t.Fatal(readErr, err, progress.String())
		}
		var r report
		if err := json.Unmarshal(b, &r); err != nil {
			t.Fatal(err)
		}
		return &r, tables.String(), err
	}
	if r, _, err := compare(ctx, "-cases", "p2p QoS 0, 16 B, 1 pair", "-runs", "1"); err != nil || len(r.Results) != 2 {
		t.Fatalf("%d results, want those of 2 brokers; %v", len(r.Results), err)
	}
	cut, stop := context.WithCancel(ctx)
	stop()
	if r, _, err := compare(cut, "-bin", "twin="+testBroker, "-cases", "p2p QoS 0, 16 B, 1 pair"); err == nil || len(r.Results) != 2 {
		t.Errorf("a run that is cut off: %d results, error %v", len(r.Results), err)
	}
	r, tables, err := compare(ctx, "-bin", "twin="+testBroker, "-cases", "TLS p2p;WebSocket p2p;$share 1,000 to 4 members, 64 B, QoS 1;p2p QoS 0, 16 B, 1 pair")
	if err != nil {
		t.Fatal(err)
	}
	n, sharedCell := map[string]int{}, "- |"
	for i, m := range r.Results {
		n[m.Broker]++
		// On a busy host, all messages can arrive after the measured interval. Such a run has no rate.
		if strings.HasPrefix(m.Case, "$share") && m.Result.Messages > 0 {
			sharedCell = "**"
		}
		if secure := m.Case == "TLS p2p QoS 0, 256 B, 10 pairs"; secure != (m.Result.Security == "TLS 1.3, X25519") && m.Broker == "linnet" {
			t.Errorf("result %d is secured by %q", i, m.Result.Security)
		}
		sound := *m.Result
		if sound.QoS == 0 {
			sound.Lost = 0 // what a subscriber does not read on a busy machine may be dropped
		}
		if m.Broker == "linnet" && (!sound.OK() || sound.Received == 0) {
			t.Errorf("result %d: %s %+v", i, m.Broker, m.Result)
		}
	}
	if n["linnet"] != 8 || n["twin"] != 2 {
		t.Errorf("runs %v, want 8 of linnet and 2 of its twin, which cannot do but one case", n)
	}
	page, err := os.ReadFile(filepath.Join(out, "README.md"))
	for _, want := range []string{"| Case | Linnet | twin | Ratio |", "(throughput.svg)", "\n| 1,000 publishers to a shared subscription, 64 B, QoS 1, msg/s | " + sharedCell} {
		if err != nil || !strings.Contains(string(page), want) {
			t.Errorf("error %v, page without %q:\n%s", err, want, page)
		}
	}
	for _, want := range []string{"p2p QoS 0, 16 B, 1 pair", "it has no time", "not set up for tls", "msg/s: at least 2 x"} {
		if !strings.Contains(tables, want) {
			t.Errorf("tables without %q:\n%s", want, tables)
		}
	}
}
