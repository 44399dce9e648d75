package serve

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/certificates"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/alarms"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/configapi"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// changeStore holds the run-time changes.
type changeStore interface {
	Load() (config.StoredChanges, error)
	// Save returns once the changes are durable.
	Save(config.StoredChanges) error
}

func (in *instance) changeStore() changeStore {
	if c := in.committed(); c != nil {
		return c
	}
	return datadir.ChangesIn(in.config.DataDir)
}

func inCluster(cfg *config.Config) bool { return cfg.Cluster.Address != "" || cfg.Cluster.IsEdge() }

// withStored returns the valid, effective configuration that results from cfg's file and the given changes.
func withStored(cfg *config.Config, changes config.StoredChanges) (*config.Config, error) {
	next, err := cfg.WithStored(changes, checkLists)
	return next, withResetHint(err, cfg)
}

// withResetHint explains how to recover if a stored change is the cause of an error.
func withResetHint(err error, cfg *config.Config) error {
	if config.StoredCauses(err) == nil || inCluster(cfg) {
		return err
	}
	return fmt.Errorf("%w\n  hint: to discard a stored change, even while the broker is stopped, run: linnet config reset --data %s NAME", err, cfg.DataDir)
}

// Effective adds the stored changes of a single broker to a configuration, and validates the result. A user without access
// to the data directory gets the file alone.
func Effective(cfg *config.Config) (*config.Config, error) {
	datadir.KeepListenerIDs(cfg)
	invalid := cfg.Validate()
	if _, err := datadir.ChangesIn(cfg.DataDir).Load(); errors.Is(err, fs.ErrPermission) {
		return cfg, invalid
	}
	return effective(cfg, invalid)
}

// effective adds a single broker's stored changes to the result of loading a configuration. cfg is nil unless loadErr is
// nil or comes from validation, which the changes may fix: a rule in the file can use a stored bridge.
func effective(cfg *config.Config, loadErr error) (*config.Config, error) {
	if cfg == nil || inCluster(cfg) {
		return cfg, loadErr
	}
	changes, err := datadir.ChangesIn(cfg.DataDir).Load()
	if err == nil {
		changes, err = withLostChanges(cfg, cfg.DataDir, changes)
	}
	if err != nil {
		return nil, err
	}
	if len(changes)+len(cfg.Stored()) == 0 {
		return cfg, loadErr
	}
	next, err := withStored(cfg, changes)
	if err != nil {
		return nil, changesError{err, cfg}
	}
	return next, nil
}

// withLostChanges adds the changes that release 0.8 or earlier has saved in the file of cfg, if a deployment has replaced
// that file. It fails if the file has become empty.
func withLostChanges(cfg *config.Config, dataDir string, stored config.StoredChanges) (config.StoredChanges, error) {
	h, err := revisions.LoadConfigHistory(dataDir)
	if err != nil {
		return nil, err
	}
	return h.Changes(cfg, stored)
}

// recordFile updates the history of the configuration file, once the stored changes of cfg are saved.
func recordFile(cfg *config.Config, log *logs) {
	if err := revisions.Record(cfg, revisions.ConfigHistory.Applied); err != nil {
		log.Warn("cannot record the history of the configuration file", "err", err)
	}
}

// moveSavedChanges turns the changes that release 0.8 or earlier has saved in the configuration file into stored changes. No value
// changes. After a failure they stay in effect, and the next start tries again.
func (in *instance) moveSavedChanges() {
	if inCluster(in.config) || in.dataDir == nil {
		return
	}
	next, err := revisions.MoveSavedChanges(in.config, checkLists)
	switch {
	case err != nil:
		in.log.Warn("cannot move the run-time changes of an earlier release out of the configuration file", "err", err)
	case next != in.config:
		in.log.Info("run-time changes were moved from the configuration file to the data directory; see linnet config changes",
			"file", next.SourceFile(), "copy", filepath.Join(next.DataDir, datadir.EarlierFilesDir))
		in.config = next
	}
}

// refreshStored picks up the changes that the previous instance has saved since cfg was loaded.
func refreshStored(cfg *config.Config) *config.Config {
	if next, err := effective(cfg, nil); err == nil && !next.Stored().Equal(cfg.Stored()) {
		return next
	}
	return cfg
}

// loadNext loads the configuration for a reload. Until a restart, a single broker uses the stored changes of its
// current data directory, even if the file names another one or a cluster.
func (r *reloader) loadNext() (*config.Config, error) {
	next, err := r.load()
	if next != nil && !inCluster(r.current) && (next.DataDir != r.current.DataDir || inCluster(next)) {
		changes, err := withLostChanges(next, r.current.DataDir, r.current.Stored())
		if err != nil {
			return nil, err
		}
		return withStored(next, changes)
	}
	return next, err
}

// saveStored comes before the components, because applying a change can delete messages.
func (r *reloader) saveStored(next *config.Config) (change, error) {
	return change{try: func() error {
		if saved, err := r.changes.Load(); err == nil && saved.Equal(next.Stored()) {
			return nil
		}
		return r.writeStored(next)
	}}, nil
}

func (r *reloader) writeStored(cfg *config.Config) error {
	if !inCluster(cfg) {
		if err := revisions.Record(cfg, revisions.ConfigHistory.Storing); err != nil {
			return fmt.Errorf("record the history of the configuration file: %w", err)
		}
	}
	return r.changes.Save(cfg.Stored())
}

// adoptStored logs the stored changes at startup, and records those that the file has superseded.
func (r *reloader) adoptStored() {
	r.mu.Lock()
	defer r.mu.Unlock()
	saved, err := r.changes.Load()
	if err == nil && !saved.Equal(r.current.Stored()) {
		err = r.writeStored(r.current)
	}
	if err != nil { // the next reload or start comes to the same result
		r.logs.Warn("cannot update the stored changes", "err", err)
	} else {
		recordFile(r.current, r.logs)
	}
	r.logOutcomes(saved)
	r.logDifferences()
	if ids := storedIn(r.current, config.StateActive); len(ids) > 0 {
		r.logs.Info("stored changes take precedence over the configuration file", "changes", ids)
	}
}

// logOutcomes logs what reading the file has done to the stored changes. The caller holds mu.
func (r *reloader) logOutcomes(before config.StoredChanges) {
	now := r.current.StoredStatus()
	for _, old := range before {
		switch i := slices.IndexFunc(now, func(s config.StoredStatus) bool { return s.Key == old.Key && s.Name == old.Name }); {
		case old.Superseded:
		case i < 0:
			r.logs.Info("the configuration file has replaced a stored change", "change", old.ID())
		case now[i].Superseded:
			r.logs.Warn("the configuration file was edited later and overrides a stored change", "change", old.ID())
		case now[i].Err != nil:
			r.logs.Error("a stored change is not valid with the configuration file and is not in effect", "change", old.ID(), "err", now[i].Err)
		}
	}
}

// storedIn returns the IDs of the stored changes that have a state.
func storedIn(cfg *config.Config, state string) (ids []string) {
	for _, s := range cfg.StoredStatus() {
		if s.State == state {
			ids = append(ids, s.ID())
		}
	}
	return ids
}

// storedMonitor reports on the stored changes without waiting for a reload to finish.
type storedMonitor struct{ current atomic.Pointer[config.Config] }

func (m *storedMonitor) reload(next *config.Config) (change, error) {
	return change{commit: neverFails(func() { m.current.Store(next) })}, nil
}

func (m *storedMonitor) alarms() []apitypes.Alarm {
	ids := storedIn(m.current.Load(), config.StateRejected)
	if len(ids) == 0 {
		return nil
	}
	return []apitypes.Alarm{{
		Name: "stored_change_rejected", Text: "stored changes are not valid with the configuration file and are not in effect: " + strings.Join(ids, ", "),
		Help: "run linnet config changes to see why; fix the file and reload it, or discard them with linnet config reset",
	}}
}

func (m *storedMonitor) collectors() (all []prometheus.Collector) {
	for _, state := range []string{config.StateActive, config.StateSuperseded, config.StateRejected} {
		all = append(all, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "linnet_config_stored_changes", Help: "Run-time changes that are stored with the broker's data, by state.", ConstLabels: prometheus.Labels{"state": state},
		}, func() float64 { return float64(len(storedIn(m.current.Load(), state))) }))
	}
	return all
}

// prepareStoredChanges is the component that changes settings and accounts through the API, and reports on stored changes.
func prepareStoredChanges(p *plan) startFunc {
	p.inspect(func() {
		p.warnings = append(p.warnings, accountConflicts(p.config)...)
		for _, s := range p.config.StoredStatus() {
			switch s.State {
			case config.StateActive:
				p.notes = append(p.notes, "stored change in effect: "+s.ID())
			case config.StateSuperseded:
				p.warn(s.ID(), "the file was edited later and overrides this stored change")
			default:
				p.warn(s.ID(), "this stored change is not valid with the file, so a start skips it: %v", s.Err)
			}
		}
	})
	return func() (running, error) {
		m := new(storedMonitor)
		m.current.Store(p.config)
		p.broker.Tenants().OnDelete(p.reload.deleteClientRates)
		r := p.reload
		r.server = p.broker.Server
		editor := configapi.Editor{Current: r.config, LogLevel: &r.logs.level, Edit: r.editAsking, Reset: r.resetStored, InternalChain: p.internalChain, Hosts: certificates.Hosts}
		return running{manage: editor.Manage, reload: m.reload, alarms: []alarms.Source{m.alarms}, metrics: m.collectors()}, nil
	}
}
