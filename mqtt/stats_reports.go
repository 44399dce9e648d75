package mqtt

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// DropReport is what one client has lost or was refused since the last call of [Server.TakeDropReports].
type DropReport struct {
	// ClientID is "" for messages that belong to no session, and for clients beyond the limit.
	ClientID string
	// Lost counts like Stats.Lost. It includes the messages that were dropped when the session ended.
	Lost Losses
	// Refusals has the first four different topics and filters that were refused.
	Refusals []Refusal
	// Withheld counts the QoS 1 and 2 messages, new or queued, that were discarded because the ACL does not allow the
	// client to receive them. They are not part of Lost.
	Withheld int64
	// WithheldTopics has their first four different topics, each cut to 256 bytes.
	WithheldTopics []string
}

// Refusal counts a client's rejected PUBLISH packets for one topic, or its subscriptions to one filter.
type Refusal struct {
	Subscribe bool   // false for a PUBLISH
	Topic     string // the first 256 bytes of the topic or filter
	Reason    string // of the first one
	Count     int64
}

const (
	reportsPerShard   = 1024
	refusalsPerReport = 4
	refusalTextBytes  = 256
)

// TakeDropReports returns the drops and refusals since its last call, for about 8,000 clients at most. A client
// may have several reports. The first call starts the collection. A server must have only one caller, which
// is package rest if that is used.
func (s *Server) TakeDropReports() (all []DropReport) {
	r := &s.stats.reports
	r.enabled.Store(true)
	for i := range r.shards {
		shard := &r.shards[i]
		shard.mu.Lock()
		taken := shard.byClient
		shard.byClient = nil
		shard.mu.Unlock()
		for _, report := range taken {
			all = append(all, *report)
		}
	}
	return all
}

// dropReports collects the DropReports. Its locks are taken last, possibly under a session's lock.
type dropReports struct {
	enabled atomic.Bool
	shards  [counterShards]struct {
		mu       sync.Mutex
		byClient map[string]*DropReport
		_        [48]byte // one cache line per shard
	}
}

// update calls change with the report for a session, which may be nil.
func (r *dropReports) update(owner *session, change func(*DropReport)) {
	if !r.enabled.Load() {
		return
	}
	shard, clientID := &r.shards[0], ""
	if owner != nil {
		shard, clientID = &r.shards[owner.key%counterShards], owner.clientID
	}
	shard.mu.Lock()
	defer shard.mu.Unlock()
	report := shard.byClient[clientID]
	if report == nil && len(shard.byClient) >= reportsPerShard {
		report, clientID = shard.byClient[""], ""
	}
	if report == nil {
		if shard.byClient == nil {
			shard.byClient = make(map[string]*DropReport)
		}
		report = &DropReport{ClientID: clientID}
		shard.byClient[clientID] = report
	}
	change(report)
}

func (r *dropReports) addDropped(owner *session, reason DropReason, n int64) {
	if n > 0 {
		r.update(owner, func(report *DropReport) { report.Lost.n[reason] += n })
	}
}

// addWithheld reports a denied delivery. It skips QoS 0, so that a deny rule on busy telemetry takes no lock.
func (r *dropReports) addWithheld(owner *session, topic string, qos byte) {
	if qos == 0 {
		return
	}
	topic = topic[:min(len(topic), refusalTextBytes)]
	r.update(owner, func(report *DropReport) {
		report.Withheld++
		if len(report.WithheldTopics) < refusalsPerReport && !slices.Contains(report.WithheldTopics, topic) {
			report.WithheldTopics = append(report.WithheldTopics, strings.Clone(topic))
		}
	})
}

func (r *dropReports) addRefusal(owner *session, refused action, topic string, err error) {
	if !r.enabled.Load() {
		return
	}
	cut := func(text string) string { return text[:min(len(text), refusalTextBytes)] }
	subscribe, topic, reason := refused == decideSubscribe, cut(topic), cut(err.Error())
	r.update(owner, func(report *DropReport) {
		if i := slices.IndexFunc(report.Refusals, func(old Refusal) bool { return old.Subscribe == subscribe && old.Topic == topic }); i >= 0 {
			report.Refusals[i].Count++
		} else if len(report.Refusals) < refusalsPerReport {
			report.Refusals = append(report.Refusals, Refusal{subscribe, strings.Clone(topic), strings.Clone(reason), 1})
		}
	})
}
