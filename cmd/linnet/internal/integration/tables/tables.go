// Package tables keeps the configured lookup tables in memory, so that rules can use them without blocking.
// It rereads files when they change, and reruns queries periodically. A table that cannot be read keeps its
// previous rows. The package does not depend on rules.
package tables

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/filewatch"
	"github.com/linnetmq/linnet/internal/retry"
)

// Set holds the current tables. It is a hook, and stops with its server.
type Set struct {
	log *slog.Logger
	all atomic.Pointer[map[string]*table]

	mu      sync.Mutex         // held while tables are replaced
	cancel  context.CancelFunc // stops the readers
	readers sync.WaitGroup
	stopped bool
}

// table is one lookup table.
type table struct {
	config  config.Table
	read    func(context.Context) (*rows, error)
	watcher *filewatch.Watcher // nil for a query
	rows    atomic.Pointer[rows]
	loadErr atomic.Pointer[error] // why there are no rows
	tried   chan struct{}         // closed after the first attempt to read it
	failing atomic.Bool
}

const (
	// initialLoadTimeout is how long startup or a reload waits for the queries of new tables.
	initialLoadTimeout = 5 * time.Second
	queryTimeout       = time.Minute
	// maxRetryDelay is the longest delay before a failed query is retried.
	maxRetryDelay = 5 * time.Second
)

// New returns a Set without tables.
func New(log *slog.Logger) *Set {
	s := &Set{log: log, cancel: func() {}}
	s.all.Store(new(map[string]*table))
	return s
}

// ID names the hook.
func (s *Set) ID() string { return "tables" }

// Prepare reads the files of a configuration's tables, without connecting to any database. Calling apply puts
// those tables into effect and reruns their queries.
func (s *Set) Prepare(cfg *config.Config) (apply func(), err error) {
	next := make(map[string]*table)
	var errs []error
	for i, c := range cfg.Tables {
		t, key := &table{config: c, tried: make(chan struct{})}, ".file"
		if c.File != "" {
			err = t.open()
		} else {
			key = ".url"
			t.read, err = queryOf(&c)
			t.loadErr.Store(new(fmt.Errorf("table %s is not loaded yet because its database has not responded", c.Name)))
		}
		if next[c.Name] = t; err != nil {
			errs = append(errs, cfg.KeyError(config.Element("tables", i)+key, err))
		}
	}
	return func() { s.replace(next) }, errors.Join(errs...)
}

// open reads a file for the first time.
func (t *table) open() error {
	t.watcher = filewatch.New(0, t.config.File)
	t.read = func(context.Context) (*rows, error) { return readFile(&t.config) }
	found, err := readFile(&t.config)
	t.rows.Store(found)
	return err
}

// replace puts new tables into effect. Until then rules use the old ones.
func (s *Set) replace(next map[string]*table) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return
	}
	s.cancel()
	s.readers.Wait()
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	for name, t := range next {
		if old := (*s.all.Load())[name]; old != nil && t.watcher == nil {
			t.rows.Store(old.rows.Load())
		}
		if t.watcher != nil {
			s.logWarnings(t, t.rows.Load())
		}
		s.readers.Go(func() { s.watch(ctx, t) })
	}
	timeout, stop := context.WithTimeout(ctx, initialLoadTimeout)
	defer stop()
	for _, t := range next {
		if t.rows.Load() == nil {
			select {
			case <-t.tried:
			case <-timeout.Done():
			}
		}
	}
	s.all.Store(&next)
}

// watch reads a table repeatedly until ctx ends.
func (s *Set) watch(ctx context.Context, t *table) {
	if t.watcher != nil {
		for retry.Tick(ctx.Done(), filewatch.Every) {
			if t.watcher.Settled(time.Time{}) {
				t.watcher.SetBaseline()
				s.refresh(ctx, t)
			}
		}
		return
	}
	s.refresh(ctx, t)
	close(t.tried)
	for {
		pause := t.config.Refresh
		if t.failing.Load() {
			pause = min(pause, maxRetryDelay)
		}
		if !retry.Wait(ctx.Done(), pause) {
			return
		}
		s.refresh(ctx, t)
	}
}

func (s *Set) refresh(ctx context.Context, t *table) {
	limited, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	found, err := t.read(limited)
	if ctx.Err() != nil {
		return
	}
	wasFailing := t.failing.Swap(err != nil)
	if err != nil {
		t.loadErr.Store(new(fmt.Errorf("cannot load table %s: %w", t.config.Name, err)))
		if !wasFailing || t.watcher != nil {
			s.log.Warn("cannot load table, keeping any previous rows", "table", t.config.Name, "err", err)
		}
		return
	}
	if before := t.rows.Swap(found); before == nil || wasFailing || t.watcher != nil {
		s.log.Info("table loaded", "table", t.config.Name, "rows", len(found.byKey))
		s.logWarnings(t, found)
	}
}

func (s *Set) logWarnings(t *table, found *rows) {
	for _, text := range found.warnings {
		s.log.Warn("table might be parsed incorrectly", "table", t.config.Name, "err", text)
	}
}

// Lookup returns a row as JSON, nil if the table has none with that key. It does not wait.
func (s *Set) Lookup(name, key string) ([]byte, error) {
	found, err := s.rowsOf(name)
	if err != nil {
		return nil, err
	}
	return found.byKey[key], nil
}

// LookupValue is like Lookup, for a JSON number or Boolean. It finds the key however the table spells it.
func (s *Set) LookupValue(name, key string) ([]byte, error) {
	found, err := s.rowsOf(name)
	if err != nil {
		return nil, err
	}
	return found.withValue(key)
}

// Loaded reports whether a table has been read, so that it can be looked up.
func (s *Set) Loaded(name string) bool {
	t := (*s.all.Load())[name]
	return t != nil && t.rows.Load() != nil
}

func (s *Set) rowsOf(name string) (*rows, error) {
	t := (*s.all.Load())[name]
	if t == nil {
		return nil, fmt.Errorf("unknown table %s", name)
	}
	if found := t.rows.Load(); found != nil {
		return found, nil
	}
	return nil, *t.loadErr.Load()
}

// OnStopped stops refreshing the tables.
func (s *Set) OnStopped() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
	s.cancel()
	s.readers.Wait()
}

var (
	tableRows    = prometheus.NewDesc("linnet_table_rows", "Rows in a lookup table.", []string{"table"}, nil)
	tableFailing = prometheus.NewDesc("linnet_table_failing", "1 if the last attempt to load a lookup table failed, otherwise 0.", []string{"table"}, nil)
)

// Describe sends the descriptions of the metrics.
func (*Set) Describe(c chan<- *prometheus.Desc) {
	c <- tableRows
	c <- tableFailing
}

// Collect sends the current metrics.
func (s *Set) Collect(c chan<- prometheus.Metric) {
	for name, t := range *s.all.Load() {
		count, failing := 0, 0.0
		if found := t.rows.Load(); found != nil {
			count = len(found.byKey)
		}
		if t.failing.Load() {
			failing = 1
		}
		c <- prometheus.MustNewConstMetric(tableRows, prometheus.GaugeValue, float64(count), name)
		c <- prometheus.MustNewConstMetric(tableFailing, prometheus.GaugeValue, failing, name)
	}
}

var _ prometheus.Collector = (*Set)(nil)
