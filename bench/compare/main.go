// Command compare benchmarks brokers against one another with package loadgen. Each run starts a fresh
// process on the loopback interface, the brokers alternate, and medians are reported. It prints tables, and
// writes the results as JSON and as a Markdown page with plots. Run it in the module's directory: go run
// ./bench/compare
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/bench/loadgen"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	if errors.Is(err, flag.ErrHelp) {
		os.Exit(2)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(1)
	}
}

// binaries are the -bin flags: name=path.
type binaries map[string]string

func (b binaries) String() string { return "" }

func (b binaries) Set(s string) error {
	name, path, ok := strings.Cut(s, "=")
	if !ok {
		return errors.New("use name=path")
	}
	b[name] = path
	return nil
}

// options are the flags.
type options struct {
	brokers, file, cases, out, stresser string
	runs                                int
	resume, page, headlines             bool
	times
	bins binaries
}

func parse(args []string, stderr io.Writer) (options, error) {
	o := options{bins: binaries{}}
	fs := flag.NewFlagSet("compare", flag.ContinueOnError)
	fs.SetOutput(stderr)
	fs.StringVar(&o.brokers, "brokers", "", "comma-separated broker names (default: all brokers whose binary is found)")
	fs.StringVar(&o.file, "file", "", "JSON file with additional brokers, in the format of bench/compare/brokers.json")
	fs.Var(o.bins, "bin", "binary of a broker and its variants, as name=path (repeatable)")
	fs.StringVar(&o.cases, "cases", "", "patterns or case name prefixes ($ ends a name), separated by semicolons, or page or page/SECTION for those on the page (default: all)")
	fs.StringVar(&o.out, "out", publishedDir, "output directory for the page, its plots and the results")
	fs.StringVar(&o.stresser, "stresser", "", "path of mqtt-stresser, a third-party load generator, to run as well")
	fs.IntVar(&o.runs, "runs", 3, "number of runs per case and broker")
	fs.BoolVar(&o.resume, "resume", false, "keep the existing results in results.json, and measure only the missing ones")
	fs.BoolVar(&o.page, "page", false, "regenerate the page from results.json without measuring")
	fs.BoolVar(&o.headlines, "headlines", false, "measure only the README's table, with its results in "+headlinesFile)
	fs.DurationVar(&o.duration, "duration", 2*time.Second, "duration of each measurement")
	fs.DurationVar(&o.fleet, "fleet-duration", fleetDuration, "duration of each measurement of a fleet")
	fs.DurationVar(&o.rates, "rates-duration", ratesDuration, "duration of each measurement of the cases named rates")
	fs.DurationVar(&o.idle, "idle", 10*time.Second, "how long connections stay idle before memory is measured")
	if err := fs.Parse(args); err != nil {
		return o, err
	}
	if fs.NArg() > 0 || o.runs < 1 || min(o.duration, o.fleet, o.rates) <= 0 || o.idle < 0 {
		return o, errors.New("expected no arguments, at least one run and a positive duration")
	}
	return o, nil
}

// allCases returns the cases from which -cases selects.
func (o *options) allCases() []testCase {
	if o.headlines {
		return o.fill(headlineCases(o.times))
	}
	return append(o.fill(cases(o.times)), stresserCases(o.stresser)...)
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	o, err := parse(args, stderr)
	if err != nil {
		return err
	}
	all := o.allCases()
	chosen, err := selectCases(all, o.cases)
	if err != nil {
		return err
	}
	brokers, err := readBrokers(o.file)
	if err != nil {
		return err
	}
	report, err := newReport(&o, all, brokers)
	if err != nil {
		return err
	}
	if !o.page && len(chosen) > 0 {
		err = o.measure(ctx, report, chosen, brokers, stderr)
	}
	if !o.page && !o.headlines && err == nil && includesFeatures(o.cases) {
		err = report.measureFeatures(ctx, &o, stderr)
	}
	if len(report.Results) == 0 {
		return err
	}
	return errors.Join(err, report.printTables(stdout), report.write(o.out))
}

// measure prepares the brokers' files, and performs all runs.
func (o *options) measure(ctx context.Context, r *report, chosen []testCase, brokers []broker, stderr io.Writer) error {
	dir, err := os.MkdirTemp("", "compare-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }() // it is in the temporary directory
	if o.headlines {                         // do not build the others
		brokers = slices.DeleteFunc(slices.Clone(brokers), func(b broker) bool {
			return !slices.ContainsFunc(chosen, func(c testCase) bool { return c.includes(&b) })
		})
	}
	field, err := o.contenders(ctx, brokers, dir, stderr)
	if err != nil {
		return err
	}
	if len(field) > 0 {
		if err := writeUsers(field[0].Users, chosen); err != nil {
			return err
		}
	}
	for i := range field {
		r.Versions[field[i].Name] = field[i].version(ctx)
	}
	return r.measure(ctx, chosen, field, o, stderr)
}

// contender is a broker with the path of its binary.
type contender struct {
	broker
	shared
	bin string
}

// contenders returns the brokers to compare. It fails if a broker that was named is not found.
func (o *options) contenders(ctx context.Context, brokers []broker, dir string, stderr io.Writer) ([]contender, error) {
	files, err := newShared(dir)
	if err != nil {
		return nil, err
	}
	var named []string
	if o.brokers != "" {
		named = strings.Split(o.brokers, ",")
	}
	var field []contender
	for _, b := range brokers {
		if named != nil && !slices.Contains(named, b.Name) {
			continue
		}
		bin, err := b.find(ctx, cmp.Or(o.bins[b.Name], o.bins[b.program()]), dir)
		if err != nil {
			if named != nil || b.Build != "" {
				return nil, fmt.Errorf("broker %s: %w", b.Name, err)
			}
			printf(stderr, "skipping %s: %v\n", b.Name, err)
			continue
		}
		field = append(field, contender{b, files, bin})
	}
	for _, name := range named {
		if !slices.ContainsFunc(field, func(c contender) bool { return c.Name == name }) {
			return nil, fmt.Errorf("unknown broker %q", name)
		}
	}
	return field, nil
}

// measure performs all runs. It alternates between brokers, so that drift in the host's speed affects all of
// them. The results are saved after each run.
func (r *report) measure(ctx context.Context, chosen []testCase, field []contender, o *options, progress io.Writer) error {
	start := time.Now()
	for n := range o.runs {
		for i := range chosen {
			c := &chosen[i]
			if c.Growth && n > 0 {
				continue
			}
			repeat := max(c.Repeat, 1)
			for k := range repeat * len(field) {
				b, run := &field[k%len(field)], n*repeat+k/len(field)+1
				if !c.includes(&b.broker) || b.cannot(c) != "" || r.has(b.Name, c.Name, run) {
					continue
				}
				res := measureOne(ctx, b, c)
				if ctx.Err() != nil {
					return ctx.Err() // an interrupted run is not recorded
				}
				r.Results = append(r.Results, measurement{Broker: b.Name, Case: c.Name, Run: run, Result: res})
				printf(progress, "%4.0f s %d/%d  %-55s %-12s %11.0f msg/s %8.2f us  %s\n", time.Since(start).Seconds(), n+1, o.runs, c.Name, b.Name, res.MessagesPerSecond, res.BrokerCPU, faults(res))
				if err := r.save(o.out); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// printf writes to standard error, and ignores failures.
func printf(stderr io.Writer, format string, args ...any) {
	_, _ = fmt.Fprintf(stderr, format, args...)
}

// runTimeout limits a run, not counting its planned durations. A run that loses messages would otherwise wait for
// them repeatedly.
const runTimeout = 90 * time.Second

// measureOne performs one run with a fresh process. A failure is recorded in the result.
func measureOne(ctx context.Context, b *contender, c *testCase) *loadgen.Result {
	ctx, cancel := context.WithTimeout(ctx, runTimeout+c.Config.Warmup+c.Config.Duration+c.Config.Idle+2*c.Config.IdleTimeout)
	defer cancel()
	i, err := b.start(ctx, c.transport())
	if err != nil {
		return &loadgen.Result{Pattern: c.Config.Pattern, Error: err.Error()}
	}
	defer i.stop()
	if c.tool != "" {
		return stress(ctx, c, i)
	}
	cfg := c.Config
	cfg.URL, cfg.PID = i.url, i.process.Process.Pid
	if c.Restart {
		cfg.Restart = i.restart
	}
	if c.Before != nil {
		if err := c.Before(ctx, i); err != nil {
			return &loadgen.Result{Pattern: c.Config.Pattern, Error: "before the measurement: " + err.Error()}
		}
	}
	if c.QueueFor > 0 {
		if cfg.Count, err = calibrate(ctx, cfg, time.Duration(b.WarmupSeconds)*time.Second, c.QueueFor); err != nil {
			return &loadgen.Result{Pattern: c.Config.Pattern, Error: "during the warm-up: " + err.Error()}
		}
	}
	res, err := c.Beside.beside(ctx, i, cfg)
	if res == nil {
		return &loadgen.Result{Pattern: c.Config.Pattern, Error: err.Error()}
	}
	return res
}
