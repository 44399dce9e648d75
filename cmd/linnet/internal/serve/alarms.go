package serve

import (
	"encoding/json"
	"log/slog"
	"os"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/alarms"
	"github.com/linnetmq/linnet/cmd/linnet/internal/bridges"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replica"
	"github.com/linnetmq/linnet/cmd/linnet/internal/stores"
	"github.com/linnetmq/linnet/rest"
)

// openAlarms sets up the broker's alarms, and carries over those from before a restart.
func (t *instance) openAlarms() error {
	channels, err := alarmChannels(t.config)
	if err != nil {
		return err
	}
	b := t.broker
	takeovers := alarms.NewTakeovers()
	if err := b.AddHook(takeovers, nil); err != nil {
		return err
	}
	files := &alarms.Files{Log: b.log, Current: t.reload.config, Load: t.load, Check: CheckFiles, Reloads: t.reload.metrics.outcome}
	t.stopOnClose(files.Watch())
	t.alarms = alarms.New(alarms.Options{Log: b.log, Notebook: b.Notebook("alarms"), Before: t.alarms, Channels: channels},
		stores.Alarms(&t.config.Store, b.Options().Store), alarms.Disk(t.config.DataDir),
		alarms.Memory(b.Server), alarms.Connections(b.Server), alarms.Clients(b.Server),
		alarms.SlowSubscribers(b.Server, t.config.SubscriberLag), alarms.Queues(b.Server), alarms.Losses(b.Stats), takeovers.Alarms,
		alarms.Crash(t.crashDetected), files.Alarms, alarms.FailingRules(b.rules.Failures),
		b.backups.Alarms, b.acme.Alarms, alarms.Delayed(b.DelayedStats), alarms.History(b.MessageHistoryStats),
		b.access.Alarms, b.bridges.Alarms, alarms.StalledBridges(b.bridges.List), b.sources.Alarms, b.certs.Alarms, t.reload.replica().Alarms, b.members.Alarms,
		b.adminAuth.Alarms, b.rules.Alarms, bridges.Refused{Bridges: b.bridges, Rules: b.rules, Webhooks: b.webhooks}.Alarms)
	t.alarms.Adopt(t.followerAlarms)
	t.followerAlarms = nil
	return nil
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
	return p.followerAlarms.Watch(func([]rest.Alarm) {})
}

// detectCrash finds out whether the previous process shut down cleanly. If this one fails to start, the next
// one reports the crash.
func (t *instance) detectCrash() {
	dir := t.config.DataDir
	crashed, err := datadir.MarkRunning(dir)
	if err != nil {
		t.log.Warn("cannot write to the data directory, so a crash will not be reported at the next start", "err", err)
	}
	if crashed {
		t.crashDetected, t.crashUnreported = time.Now(), true
		t.log.Warn("starting after a crash: the previous process did not shut down cleanly")
	}
	t.stopOnClose(func() {
		if t.crashUnreported {
			return
		}
		if err := datadir.MarkStopped(dir); err != nil {
			t.log.Warn("cannot record the clean shutdown, so the next start will report a crash", "err", err)
		}
	})
}

func alarmChannels(cfg *config.Config) ([]alarms.Channel, error) {
	host, _ := os.Hostname() // "" if unknown
	return alarms.Channels(cfg, host)
}

// alarmsTopic carries the active alarms, as a JSON array of rest.Alarm.
const alarmsTopic = "$SYS/broker/alarms"

func (b *broker) publishAlarms(active []rest.Alarm) {
	active = alarms.WithoutClients(active)                          // do not reveal client IDs to $SYS subscribers
	payload, err := json.Marshal(append([]rest.Alarm{}, active...)) // [] and not null
	if err == nil {
		err = b.Publish(alarmsTopic, payload, true, 0)
	}
	if err != nil {
		b.log.Warn("cannot publish alarms", "topic", alarmsTopic, "err", err)
	}
}
