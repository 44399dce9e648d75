package bridges

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/payload"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
)

// birthsBucket holds the records of payload.Births.
const birthsBucket = "sparkplug"

// Births is the hook that records Sparkplug birth certificates as they are published, for everything
// that decodes payloads. It is also the prometheus.Collector of their metrics.
type Births struct {
	births       *payload.Births
	server       *mqtt.Server
	certificates bool
}

// AddBirths makes a decoder learn the births that are published on a server, and stores them in the
// server's store. certificates says whether the retained messages under $sparkplug/certificates/ are up to date.
func AddBirths(srv *mqtt.Server, d *payload.Decoder, certificates bool, log *slog.Logger) (*Births, error) {
	set := &Births{births: d.Births(), server: srv, certificates: certificates}
	var store payload.BirthStore
	if buckets, ok := srv.Options().Store.(mqtt.NoteStore); ok {
		store = birthStore{buckets}
	}
	if err := set.births.Open(store, log); err != nil {
		log.Warn("cannot load Sparkplug birth certificates; device metrics are unknown until the next birth", "err", err)
	}
	if tenants := srv.Tenants(); tenants != nil {
		set.births.EnableTenants()
		tenants.Register(mqtt.TenantResource{
			Name: "sparkplug_bytes",
			Usage: func(_ context.Context, t *mqtt.Tenant) (int64, error) {
				return int64(set.births.SizeOfTenant(t.Name())), nil
			},
			Delete: func(_ context.Context, t *mqtt.Tenant) error {
				set.births.DeleteTenant(t.Name())
				return nil
			},
		})
	}
	return set, srv.AddHook(set, nil)
}

// ID names the hook.
func (*Births) ID() string { return "sparkplug-births" }

var (
	_ mqtt.Stopper       = (*Births)(nil)
	_ mqtt.BirthRecorder = (*Births)(nil)
)

// RecordSparkplug is called by the server, see mqtt/sparkplug.go.
func (hook *Births) RecordSparkplug(a mqtt.SparkplugArrival) {
	hook.births.Record(payload.Arrival(a))
}

// OnStarting imports the births that an earlier release received, from the retained certificates.
func (hook *Births) OnStarting() {
	if !hook.certificates {
		return
	}
	now := time.Now()
	_ = hook.server.EachRetained("$sparkplug/certificates/#", func(m mqtt.RetainedMessage) bool { // the filter is valid
		if pk := m.Packet(); !hook.births.Has(pk.Topic) {
			hook.births.Record(payload.Arrival{Topic: pk.Topic, Payload: pk.Payload, At: now})
			if len(hook.server.Options().MessageHistories) > 0 {
				hook.births.Record(payload.Arrival{Topic: pk.Topic, Payload: pk.Payload, At: now, InHistory: true})
			}
		}
		return true
	})
}

// Stop is called before the store is closed.
func (hook *Births) Stop() error {
	hook.births.Flush()
	return nil
}

// birthStore persists births in a bucket. Unlike mqtt.Notebook, it does not wait for the disk: commits are
// ordered, so a birth is stored no later than the messages that follow it.
type birthStore struct{ store mqtt.NoteStore }

func (s birthStore) Load(f func(key string, value []byte)) error {
	return s.store.Notes(birthsBucket, "", "", func(key string, value []byte) bool {
		f(key, value)
		return true
	})
}

func (s birthStore) Save(records map[string][]byte, done func(error)) {
	tx := s.store.Begin()
	for key, value := range records {
		tx.(mqtt.NoteTx).PutNote(birthsBucket, mqtt.Note{Key: key, Value: value}) //nolint:errcheck // as NoteStore promises
	}
	tx.Commit(mqtt.StoreWritten, done)
}

var (
	birthsBytes   = prometheus.NewDesc("linnet_sparkplug_births_bytes", "Estimated memory used by stored Sparkplug birth certificates.", nil, nil)
	birthsEvicted = prometheus.NewDesc("linnet_sparkplug_births_evicted_total", "Sparkplug birth certificates evicted to stay within the limits.", nil, nil)
	birthsUnknown = prometheus.NewDesc("linnet_sparkplug_birth_unknown_total", "Times a rule or bridge decoded Sparkplug metrics that are not defined in "+
		"any known birth certificate.", nil, nil)
)

// Describe sends the descriptions of the metrics.
func (hook *Births) Describe(c chan<- *prometheus.Desc) { prometheus.DescribeByCollect(hook, c) }

// Collect sends the current metrics.
func (hook *Births) Collect(c chan<- prometheus.Metric) {
	stats := hook.births.Stats()
	c <- prometheus.MustNewConstMetric(birthsBytes, prometheus.GaugeValue, float64(stats.Bytes))
	c <- prometheus.MustNewConstMetric(birthsEvicted, prometheus.CounterValue, float64(stats.Evicted))
	c <- prometheus.MustNewConstMetric(birthsUnknown, prometheus.CounterValue, float64(stats.Unknown))
}

var (
	_ mqtt.OnStarting      = (*Births)(nil)
	_ prometheus.Collector = (*Births)(nil)
)

var (
	_ bridge.TimedFormats = (*payload.Decoder)(nil)
	_ rest.TimedPayloads  = (*payload.Decoder)(nil)
)
