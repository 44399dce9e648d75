package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/hooks/auth/passwd"
)

// runner runs the phases, and prints a row for each.
type runner struct {
	options
	out     io.Writer
	cluster *cluster
	fleet   *fleet
	changes changes
	note    string // for the current phase's row
}

type phase struct {
	name string
	run  func(context.Context) error
}

// simulatedPhases are the phases with simulated edge nodes, which keep no connections.
func (r *runner) simulatedPhases() []phase {
	return []phase{
		{"import-users", r.importUsers},
		{"connect", r.connect},
		{"gc", r.collectGarbage},
		{"steady", r.steady},
		{"metrics", r.requests("/metrics")},
		{"client-list", r.requests( // one refresh of the dashboard's page
			"/api/v1/stats/clients?limit=100", "/api/v1/clients?search=linnet:&sort=client_id&limit=1000", "/api/v1/clients?sort=client_id&limit=50")},
		{"change-user", r.changeUser},
		{"edge-failure", r.failEdge},
		{"failover", r.failOver},
		{"reconnect", r.reconnect},
		{"wills", r.fleet.resetDevices},
		{"backup", r.backUp},
	}
}

func (r *runner) runPhases(ctx context.Context, phases []phase) error {
	r.printf("%-13s %8s %8s %4s %7s %8s %8s %8s\n", "phase", "seconds", "CPU s", "GCs", "RSS MB", "p50 ms", "p99 ms", "max ms")
	for _, p := range phases {
		if err := r.measure(ctx, p); err != nil {
			return fmt.Errorf("%s: %w\n%s", p.name, cmp.Or(context.Cause(ctx), err), r.cluster.leader.Log())
		}
	}
	if _, err := r.fleet.latencies(ctx, 0); err != nil { // some were sent between the phases
		return err
	}
	if err := r.fleet.verify(ctx); err != nil {
		return err
	}
	r.printf("%d messages; no acknowledged message, session or Will Message was lost\n", r.fleet.sent())
	return nil
}

// measure runs a phase, and prints the leader's usage and the latency of the messages that were sent meanwhile.
func (r *runner) measure(ctx context.Context, p phase) error {
	leader := r.cluster.leader
	before, err := leader.metrics(ctx)
	if err != nil {
		return err
	}
	if !slices.Contains(changePhases, p.name) { // a leader that stops waits for the request
		defer r.profile(ctx, leader, p.name)()
	}
	began, first := time.Now(), r.fleet.sent()
	if err := p.run(ctx); err != nil {
		return err
	}
	took := time.Since(began)
	after, err := r.cluster.leader.metrics(ctx)
	if err != nil {
		return err
	}
	latencies, err := r.fleet.latencies(ctx, first)
	if err != nil {
		return err
	}
	growth := func(format, name string) string {
		if leader != r.cluster.leader {
			return "-"
		}
		return fmt.Sprintf(format, after[name]-before[name])
	}
	percentile := func(p int) string {
		if len(latencies) == 0 {
			return "-"
		}
		return fmt.Sprintf("%.1f", 1000*latencies[(len(latencies)-1)*p/100].Seconds())
	}
	r.printf("%-13s %8.2f %8s %4s %7.0f %8s %8s %8s  %s\n", p.name, took.Seconds(), growth("%.2f", "process_cpu_seconds_total"),
		growth("%.0f", "go_gc_duration_seconds_count"), after["process_resident_memory_bytes"]/1e6, percentile(50), percentile(99), percentile(100), r.note)
	r.note = ""
	return nil
}

// profile writes a series of short CPU profiles, which pprof can merge, until stop is called.
func (r *runner) profile(ctx context.Context, n *node, name string) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := 0; r.profiles != "" && pause(ctx, 50*time.Millisecond) == nil; i++ {
			if b, err := n.get(ctx, "/debug/pprof/profile?seconds=2"); err == nil { // the previous one may still be running
				r.saveProfile(fmt.Sprint(name, "-", i), b)
			}
		}
	})
	return func() { cancel(); wg.Wait() }
}

func (r *runner) saveProfile(name string, b []byte) {
	if r.profiles == "" {
		return
	}
	if err := os.WriteFile(filepath.Join(r.profiles, name+".pprof"), b, 0o600); err != nil {
		r.fleet.fail(err)
	}
}

// importUsers creates a user for each client. All have the same generated password.
func (r *runner) importUsers(ctx context.Context) error {
	password, hash, err := passwd.NewSecret()
	if err != nil {
		return err
	}
	r.fleet.password, r.fleet.hash = password, hash
	lines := bytes.NewBufferString(roles)
	for i := range r.fleet.clients {
		c := &r.fleet.clients[i]
		fmt.Fprintf(lines, `{"user":{"username":%q,"password_hash":%q,"roles":[{"name":%q}]}}`+"\n", c.name(), hash, c.role())
	}
	return r.cluster.command(ctx, lines, "users", "import", "--data", r.cluster.leader.dir, "-")
}

// connect creates the sessions, and then starts the traffic.
func (r *runner) connect(ctx context.Context) error {
	r.fleet.wg.Go(func() { r.fleet.every(ctx, keepAlive/time.Duration(len(r.fleet.clients)), r.fleet.ping) })
	err := r.fleet.connect(ctx, r.cluster)
	r.fleet.wg.Go(func() { r.fleet.every(ctx, time.Second/time.Duration(r.rate), r.fleet.publish) })
	return err
}

func (r *runner) reconnect(ctx context.Context) error {
	if err := r.fleet.connect(ctx, r.cluster); err != nil {
		return err
	}
	return r.fleet.verify(ctx)
}

func (r *runner) collectGarbage(ctx context.Context) error {
	heap, err := r.cluster.leader.get(ctx, "/debug/pprof/heap?gc=1")
	if err != nil {
		return err
	}
	r.saveProfile("heap", heap)
	m, err := r.cluster.leader.metrics(ctx)
	r.note = fmt.Sprintf("heap %.0f MB; longest pause so far %.1f ms", m["go_memstats_heap_alloc_bytes"]/1e6, 1000*m[`go_gc_duration_seconds{quantile="1"}`])
	return err
}

// steady only polls the alarms, in order to time their checks.
func (r *runner) steady(ctx context.Context) error {
	var longest time.Duration
	for end := time.Now().Add(r.duration); time.Now().Before(end) && pause(ctx, time.Second/4) == nil; {
		began := time.Now()
		if _, err := r.cluster.leader.get(ctx, "/api/v1/alarms"); err != nil {
			return err
		}
		longest = max(longest, time.Since(began))
	}
	r.note = fmt.Sprint("longest check of the alarms ", longest.Round(time.Millisecond))
	return context.Cause(ctx)
}

// requests returns a phase that requests the paths in order.
func (r *runner) requests(paths ...string) func(context.Context) error {
	return func(ctx context.Context) error {
		r.note = "requests:"
		for _, path := range paths {
			began := time.Now()
			if _, err := r.cluster.leader.get(ctx, path); err != nil {
				return err
			}
			r.note += " " + time.Since(began).Round(time.Millisecond).String()
		}
		return pause(ctx, time.Second/2) // so that there are messages to measure
	}
}

// changeUser restricts a connected device. The command returns when all clients have been checked again.
func (r *runner) changeUser(ctx context.Context) error {
	last := &r.fleet.clients[len(r.fleet.clients)-1]
	return r.cluster.command(ctx, nil, "users", "add-rule", "--data", r.cluster.leader.dir, last.name(), "deny", "subscribe", "cameras/#")
}

func (r *runner) backUp(ctx context.Context) error {
	return r.cluster.command(ctx, nil, "backup", "--data", r.cluster.leader.dir)
}

// failEdge closes one link, and reconnects its devices a second later.
func (r *runner) failEdge(ctx context.Context) error {
	r.fleet.abandon(1)()
	if err := pause(ctx, time.Second); err != nil {
		return err
	}
	return r.fleet.connect(ctx, r.cluster)
}

// failOver kills the leader, and waits until another node serves.
func (r *runner) failOver(ctx context.Context) error {
	defer r.fleet.abandon(len(r.fleet.links))()
	if err := r.cluster.leader.Kill(); err != nil {
		return err
	}
	return r.cluster.awaitLeader(ctx)
}

// shutDown stops the leader while the devices are connected.
func (r *runner) shutDown() error {
	defer r.fleet.abandon(len(r.fleet.links))()
	began := time.Now()
	err := r.cluster.leader.Stop(os.Interrupt, r.timeout)
	r.printf("%-13s %8.2f\n", "shutdown", time.Since(began).Seconds())
	return err
}

func (r *runner) printf(format string, args ...any) { _, _ = fmt.Fprintf(r.out, format, args...) }
