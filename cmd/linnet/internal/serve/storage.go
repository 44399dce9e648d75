package serve

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/migration"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/alarms"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/backups"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/stores"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
)

// prepareDataDir is the component that locks the data directory for this process.
func prepareDataDir(p *plan) startFunc {
	dir := p.config.DataDir
	p.fail("data_dir", p.config.CheckDataDir())
	p.inspect(func() {
		p.warnings = append(p.warnings, p.config.PathWarnings()...)
		lock := filepath.Join(dir, datadir.LockFile)
		if _, err := os.Stat(dir); err != nil {
			p.fail("data_dir", probeCreate(dir))
		} else {
			p.fail("data_dir", cmp.Or(probeCreate(lock), probeFile(lock)))
		}
		if p.inUse = datadir.IsLocked(dir); p.inUse {
			p.warn("data_dir", "%s is in use by %s, so addresses were not checked", dir, datadir.Holder(lock))
		}
		p.fail("data_dir", datadir.CheckRestoreFinished(dir))
		for f := range datadir.Entries(datadir.Checked) {
			p.fail("data_dir", f.Validate(f.Path(dir)))
		}
	})
	return func() (running, error) {
		data, err := datadir.Open(dir)
		if err != nil {
			return running{}, err
		}
		if err := datadir.CheckRestoreFinished(dir); err != nil {
			return running{}, errors.Join(err, data.Close())
		}
		p.announceDataDir()
		markStopped := p.detectCrash()
		if err := datadir.RestrictPermissions(dir); err != nil {
			p.log.Warn("management api credential files may be readable by other users; make the broker's user their owner and set mode 600", "err", err)
		}
		if p.dataDir = data; p.config.Cluster.Address != "" { // a follower may never serve
			p.recordRelease()
			recordFile(p.config, p.log)
			_ = datadir.Remove(filepath.Join(dir, datadir.AccessHistoryFile)) // the cluster has its own; the next start tries again
		}
		return running{
			stop:    func() error { markStopped(); return data.Close() },
			alarms:  []alarms.Source{alarms.Disk(dir), alarms.Crash(p.crashDetected)},
			metrics: []prometheus.Collector{stores.Disk(dir)},
		}, nil
	}
}

// prepareReleaseRecord is the component that records this release once all others have started.
func prepareReleaseRecord(p *plan) startFunc {
	return func() (running, error) {
		p.recordRelease()
		return running{}, nil
	}
}

func (in *instance) recordRelease() {
	if in.dataDir == nil {
		return
	}
	if err := in.dataDir.RecordRelease(); err != nil {
		in.log.Info("cannot record the release in the data directory, so config check may repeat its upgrade advice", "err", err)
	}
}

// announceDataDir lets the commands of an installation find the data directory, and warns if it is not where the operator
// probably expects it.
func (p *plan) announceDataDir() {
	dir, in := p.config.DataDir, p.config.Installation()
	for _, text := range p.config.PathWarnings() {
		p.log.Warn("check the location of the broker's files", "what", text)
	}
	if in.ImageRoot != "" && datadir.OnRootMount(dir) {
		p.log.Warn("data directory is not on a volume, and will be lost with the container; mount a volume there", "data_dir", dir)
	}
	if in.DataDir == "" {
		return
	}
	if err := datadir.RecordLocation(in.DataDir, dir); err != nil {
		p.log.Info("cannot record the location of the data directory, so commands may need --data", "err", err)
	}
}

// prepareStore is the component that opens the store of a broker without a cluster.
func prepareStore(p *plan) startFunc {
	cfg := p.config
	if cfg.Cluster.Address != "" { // see openReplicated
		return nil
	}
	open, err := stores.Prepare(cfg)
	p.report(err)
	clusterDir := filepath.Join(cfg.DataDir, datadir.ClusterDir)
	errClusterData := fmt.Errorf("this node belongs to a cluster and has cluster data in %s; restore the cluster section of the configuration "+
		"(with Helm, upgrade with the former replicas); to run standalone, restore a backup of the cluster, because if you move that directory away, "+
		"everything written since the cluster was formed is lost", clusterDir)
	p.inspect(func() {
		if _, err := os.Stat(cluster.Replica(clusterDir)); err == nil { // opening the Raft log would write to it
			p.fail("data_dir", errClusterData)
		}
		if err == nil {
			p.report(stores.TryImport(cfg))
		}
	})
	return func() (running, error) {
		// A process that was in a cluster leaves it first, or it could be elected leader without running a broker for it.
		if err := p.leaveClusterWithLog(p.log.Logger); err != nil {
			return running{}, err
		}
		if begun, err := cluster.Bootstrapped(clusterDir); begun || err != nil {
			return running{}, cmp.Or(err, errClusterData)
		}
		p.store, err = open(p.log.Logger)
		return running{}, err
	}
}

// prepareMigration is the component that migrates the store, whether it is local or the cluster's.
func prepareMigration(p *plan) startFunc {
	return func() (running, error) {
		if err := p.recordLostStore(); err != nil {
			return running{}, err
		}
		p.broker.migrated = migration.Run(p.broker.Server, p.broker.log)
		return running{}, nil
	}
}

// recordLostStore treats a new store in a used data directory as a restore, since it lacks the record of deleted tenants.
// A cluster's nodes use their directories before there is a store.
func (p *plan) recordLostStore() error {
	cfg := p.config
	if !cfg.Tenants.Enabled || inCluster(cfg) || datadir.LastRelease(cfg.DataDir) == datadir.UnknownRelease || !migration.IsUnrecorded(p.broker.Server) {
		return nil
	}
	p.log.Warn("the data directory was used with another store, so new tenants refuse earlier tokens and certificates", "key", "tenants.accept_old_credentials")
	if err := datadir.RecordRestore(cfg.DataDir); err != nil {
		return fmt.Errorf("record the loss of the store: %w", err)
	}
	return nil
}

// prepareStoreStatus is the component that reports on the store, whether it is local or the cluster's.
func prepareStoreStatus(p *plan) startFunc {
	return func() (running, error) {
		deleted, stop := p.storeWatch.Start(p.config)
		return running{
			stop:    stop,
			alarms:  []alarms.Source{stores.Alarms(&p.config.Store, p.store), deleted},
			metrics: stores.Collectors(p.store),
			manage:  stores.Managed(p.config, p.store, p.broker.migrated.CreatedAt).Manage,
		}, nil
	}
}

// prepareBackups is the component that creates backups on request and on a schedule.
func prepareBackups(p *plan) startFunc {
	p.inspect(func() {
		if dir := p.config.Backups.Directory; dir != "" {
			p.fail("backups.directory", probeCreate(filepath.Join(dir, "NAME")))
		}
	})
	return func() (running, error) {
		stores.RemovePartial(p.log.Logger, p.config.DataDir, backups.Dir(p.config))
		m := backups.New(p.reload.config, p.store, p.log.Logger)
		if m.CheckFiles = CheckFiles; p.replica != nil {
			m.UseCluster(p.replica.Committed.ArchivedState)
		}
		var stop func()
		return running{
			reload: func(next *config.Config) (c change, _ error) {
				if next.Backups.Interval > 0 {
					m.Reload()
				}
				return c, nil
			},
			serve: func() func() { stop = m.Start(); return stop }, quiesce: func() { stop() },
			alarms: []alarms.Source{m.Alarms}, metrics: []prometheus.Collector{m}, manage: m.Manage,
		}, nil
	}
}
