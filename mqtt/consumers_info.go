package mqtt

import (
	"slices"
	"strings"
	"time"
)

// ConsumerGroupInfo is a snapshot of a consumer group.
type ConsumerGroupInfo struct {
	Name string
	// Options are the effective options, with defaults filled in.
	Options ConsumerGroupOptions
	// ClientID identifies the session that holds the queue. Deleting that session empties the queue.
	ClientID string
	// Messages and Bytes are the lag: everything that is queued or in flight. Bytes counts against MaximumBytes. A
	// message that was assigned at QoS 2 belongs to its worker's session instead.
	Messages int
	Bytes    int64
	// MaximumBytes is the size at which the queue is full: that of Options, or else its current space.
	MaximumBytes int64
	// OldestAge is the age of the oldest of those messages, in whole seconds.
	OldestAge time.Duration
	// Denied is the number of messages at the front of the queue that no connected worker is allowed to receive.
	Denied int
	// Failing is the number of messages that workers have left unacknowledged at least twice. If there are any,
	// MostFailed is the one with the most attempts.
	Failing    int
	MostFailed FailingMessage
	// QoS0AtRisk reports whether the queue is known to have messages that will be sent at QoS 0; see UpgradeQoS. Of the
	// messages from before the server started, only the oldest are examined.
	QoS0AtRisk bool
	// OtherFilters is set while the group has no workers. It lists the undeclared shared subscriptions with the group's
	// name to which connected clients subscribe, probably because of a typo or a wrong Tenant.
	OtherFilters []string
	// PendingDeadLetters is the number of messages that wait for DeadLetter, and DeadLetterErr its last result.
	PendingDeadLetters int
	DeadLetterErr      error
	// Received, Completed, Redelivered and DeadLettered count messages since the group was added. Completed ones were
	// acknowledged, or sent at QoS 0. Redelivered ones came back from a worker that disconnected.
	Received, Completed, Redelivered, DeadLettered int64
	// Replayed counts the received messages that came from Replay.
	Replayed int64
	// ReceivedRate and CompletedRate are in messages per second, over the last ten seconds.
	ReceivedRate, CompletedRate float64
	// Timeouts counts the workers that were disconnected because of AckTimeout.
	Timeouts int64
	// Dropped counts the messages that left the queue without being completed, by reason. It includes dead letters.
	Dropped map[string]int64
	// Workers lists the connected workers, sorted by ClientID.
	Workers []WorkerInfo
}

// WorkerInfo describes a connected worker of a consumer group.
type WorkerInfo struct {
	ClientID string
	// QoS is the maximum QoS of its subscription.
	QoS byte
	// Inflight is the number of the group's messages that it has not acknowledged.
	Inflight int
	// Completed counts its messages on this connection.
	Completed int64
	// Stalled is how long one message has been its oldest unacknowledged one, to the second.
	Stalled time.Duration
}

// Info returns a snapshot of the group.
func (g *ConsumerGroup) Info() ConsumerGroupInfo {
	c, filter := g.collector.Load(), g.filter()
	info := ConsumerGroupInfo{
		Name: g.name, Options: *g.options.Load(), ClientID: c.clientID, Dropped: c.Dropped(),
		Received: g.received.Load(), Completed: g.completed.Load(), Redelivered: g.redelivered.Load(),
		DeadLettered: g.deadLettered.Load(), Timeouts: g.timeouts.Load(), Replayed: g.replayed.Load(),
	}
	q := g.queue.Load()
	if q == nil {
		return info
	}
	now := g.server.clock.Now()
	info.Messages, info.Bytes, info.OldestAge = q.lag(now)
	info.MaximumBytes = q.maximumBytes()
	info.Denied = int(q.denied.Load())
	info.QoS0AtRisk = !info.Options.UpgradeQoS && info.Messages > 0 && q.hasQoS0(now-instant(info.OldestAge))
	if summary := q.failing.Load(); summary != nil {
		info.Failing = len(summary.IDs)
		info.MostFailed = summary.message
	}
	q.mu.Lock()
	info.PendingDeadLetters, info.DeadLetterErr = len(q.deadLetters), q.failure
	info.ReceivedRate, info.CompletedRate = q.rates.perSecond()
	q.mu.Unlock()
	for _, w := range q.listedWorkers() {
		if worker, ok := w.info(filter, now); ok {
			info.Workers = append(info.Workers, worker)
		}
	}
	slices.SortFunc(info.Workers, func(a, b WorkerInfo) int { return strings.Compare(a.ClientID, b.ClientID) })
	if len(info.Workers) == 0 {
		info.OtherFilters = g.otherFilters()
	}
	return info
}

// recordQoS is called for each message that enters the queue.
func (q *groupQueue) recordQoS(qos byte, now instant) {
	if qos == 0 {
		q.lastQoS0.Store(q.wallSeconds(now))
	}
}

// hasQoS0 reports whether a QoS 0 message has arrived since the oldest queued message did, or is at the front of the queue.
func (q *groupQueue) hasQoS0(oldest instant) bool {
	if q.lastQoS0.Load() >= q.wallSeconds(oldest) {
		return true
	}
	s := q.session
	s.mu.Lock()
	defer s.mu.Unlock()
	front := s.queueInMemory()
	for p := front.first; p < min(front.next, front.first+maximumLoaded); p++ {
		if d := front.at(p); d.msg != nil && d.msg.QoS == 0 {
			return true
		}
	}
	return false
}

func (q *groupQueue) lag(now instant) (messages int, bytes int64, age time.Duration) {
	s := q.session
	_ = s.openQueue() // a failure is logged
	s.mu.Lock()
	defer s.mu.Unlock()
	if q.oldest != nil {
		age = q.ageOf(&q.oldest.delivery, now)
	} else if d := s.queueInMemory().peek(); d != nil {
		age = q.ageOf(d, now)
	}
	return s.queued() + q.held, s.queuedBytes() + s.inflightBytes, age
}

func (w *worker) info(filter string, now instant) (info WorkerInfo, ok bool) {
	s := w.session
	s.mu.Lock()
	defer s.mu.Unlock()
	sub := s.subscriptions.get(filter)
	if sub == nil || w.gone.Load() {
		return info, false
	}
	n, oldest := w.unacknowledged()
	info = WorkerInfo{ClientID: s.clientID, QoS: sub.qos, Inflight: n, Completed: w.completed}
	if n > 0 && oldest == w.oldestSeq {
		info.Stalled = time.Duration(now - w.waitingSince).Truncate(time.Second) //arch:ok a duration
	}
	return info, true
}

// groupRates holds the counters of a group at its last ticks.
type groupRates struct {
	group   *ConsumerGroup // whose counters they are
	samples []rateSample
}

type rateSample struct {
	at                  instant
	received, completed int64
}

const rateSamples = 11

func (q *groupQueue) updateRates() {
	g, r := q.group.Load(), &q.rates
	q.mu.Lock()
	defer q.mu.Unlock()
	if r.group != g {
		*r = groupRates{group: g}
	}
	if g != nil {
		r.samples = append(r.samples[max(0, len(r.samples)+1-rateSamples):], rateSample{q.server.clock.Now(), g.received.Load(), g.completed.Load()})
	}
}

func (r *groupRates) perSecond() (received, completed float64) {
	if len(r.samples) < 2 {
		return 0, 0
	}
	first, last := r.samples[0], r.samples[len(r.samples)-1]
	seconds := max(groupTick, time.Duration(last.at-first.at)).Seconds()
	return float64(last.received-first.received) / seconds, float64(last.completed-first.completed) / seconds
}

// UnattendedConsumerGroups counts the groups that get a full topic although no session subscribes to them, so that
// Subscriptions does not show them. If tenant is not empty, only its groups count.
func (s *Server) UnattendedConsumerGroups(tenant, topic string) (n int) {
	for _, g := range s.ConsumerGroups() {
		q := g.queue.Load()
		if q == nil || (tenant != "" && g.options.Load().Tenant != tenant) {
			continue
		}
		if share := q.share.Load(); share != nil && share.subscribers.len.Load() == 0 && q.matches(share, topic) {
			n++
		}
	}
	return n
}
