package serve

import (
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/integration/bridges"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/alarms"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/replica"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// prepareAlarms is the component that raises alarms and sends notifications. It carries over those from before a restart.
func prepareAlarms(p *plan) startFunc {
	channels, err := alarmChannels(p.config)
	p.report(err)
	b := p.broker
	return func() (running, error) {
		takeovers, fleet := alarms.NewTakeovers(), alarms.NewFleet(b.Server, b.Notebook("alarms"), b.log)
		if b.Tenants() != nil {
			fleet.ListenerTenant = b.access.ListenerTenant
		}
		b.handshakes.onFailure(fleet.HandshakeFailed)
		if err := errors.Join(b.AddHook(takeovers, nil), b.AddHook(fleet, nil)); err != nil {
			return running{}, err
		}
		sources := append(fleet.Sources(), takeovers.Alarms)
		for _, r := range p.running {
			sources = append(sources, r.alarms...)
		}
		list := alarms.New(alarms.Options{Log: b.log, Notebook: b.Notebook("alarms"), Before: p.alarms, Channels: channels}, sources...)
		list.Adopt(p.followerAlarms)
		p.alarms, p.followerAlarms = list, nil
		var stopFleet func()
		return running{
			reload: onChange(p.config, "alarms", func(next *config.Config) (change, error) {
				channels, err := alarmChannels(next)
				return change{commit: neverFails(func() { list.SetChannels(channels) }), warnings: next.AlarmWebhook.Warnings()}, err
			}),
			serve: func() func() {
				stopFleet = fleet.Start()
				stop := list.Watch(b.publishAlarms)
				return func() { stop(); stopFleet() }
			},
			quiesce: func() { stopFleet() },
			metrics: []prometheus.Collector{list},
			manage:  list.Manage,
		}, nil
	}
}

// prepareMutes is the component that deletes the mutes of removed bridges, rules, sources and tenants.
func prepareMutes(p *plan) startFunc {
	return func() (running, error) {
		list := p.alarms
		prune := func(cfg *config.Config) {
			list.DeleteMutes(func(name, subject string) bool { return bridges.IsSubjectRemoved(cfg, name, subject) })
		}
		prune(p.config)
		p.broker.Tenants().OnDelete(list.DeleteTenantMutes)
		return running{reload: committing(func(next *config.Config) (func(), error) { return func() { prune(next) }, nil })}, nil
	}
}

// watchLeader sends notifications if the cluster has no leader, which only a follower can do. It runs until
// stop is called.
func (p *process) watchLeader(cfg *config.Config, m *replica.Replica, log *slog.Logger) (stop func()) {
	channels, err := alarmChannels(cfg)
	if err != nil {
		log.Warn("cannot set up notifications for a cluster without a leader", "err", err)
	}
	p.followerAlarms = alarms.New(alarms.Options{Log: log, Before: p.followerAlarms, Channels: channels}, alarms.Crash(p.crashDetected), alarms.Leaderless(func() string {
		leader, _ := m.Leader()
		return leader
	}))
	p.crashUnreported = false
	return p.followerAlarms.Watch(func([]apitypes.Alarm) {})
}

// detectCrash finds out whether the previous process shut down cleanly. If this one fails to start, the next
// one reports the crash.
func (t *instance) detectCrash() (markStopped func()) {
	dir := t.config.DataDir
	crashed, err := datadir.MarkRunning(dir)
	if err != nil {
		t.log.Warn("cannot write to the data directory, so a crash will not be reported at the next start", "err", err)
	}
	if crashed {
		t.crashDetected, t.crashUnreported = time.Now(), true
		t.log.Warn("starting after a crash: the previous process did not shut down cleanly")
	}
	return func() {
		if t.crashUnreported {
			return
		}
		if err := datadir.MarkStopped(dir); err != nil {
			t.log.Warn("cannot record the clean shutdown, so the next start will report a crash", "err", err)
		}
	}
}

func alarmChannels(cfg *config.Config) ([]alarms.Channel, error) {
	host, _ := os.Hostname() // "" if unknown
	return alarms.Channels(cfg, host)
}

// alarmsTopic carries the active alarms, as a JSON array of apitypes.Alarm.
const alarmsTopic = "$SYS/broker/alarms"

func (b *broker) publishAlarms(active []apitypes.Alarm) {
	payload, err := json.Marshal(alarms.ForSubscribers(active))
	if err == nil {
		err = b.Publish(alarmsTopic, payload, true, 0)
	}
	if err != nil {
		b.log.Warn("cannot publish alarms", "topic", alarmsTopic, "err", err)
	}
}
