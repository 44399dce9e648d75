package mqtt

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// The tenant of a message's topic decides which limits apply to storing and queuing the message, whoever publishes it. A
// rejection by such a limit matches ErrTenantLimit, so that rules continue with other tenants.

// TenantQuota limits what a tenant uses. In each field, 0 selects the default from
// [Tenants.SetDefaultQuota], and -1 means unlimited. What exceeds a quota is rejected with Reason Code 0x97.
// Lowering a quota removes nothing.
type TenantQuota struct {
	Connections int64 `json:"connections"`
	// Sessions includes those with a connection.
	Sessions      int64 `json:"sessions"`
	Subscriptions int64 `json:"subscriptions"`
	// MessagesPerSecond and BytesPerSecond limit what the tenant publishes, with bursts of one second's worth.
	// The bytes are those of topics, payloads and properties.
	MessagesPerSecond int64 `json:"messages_per_second"`
	BytesPerSecond    int64 `json:"bytes_per_second"`
	// QueuedBytes limits the messages that are queued for its sessions or in flight to them.
	QueuedBytes int64 `json:"queued_bytes"`
	// RetainedBytes, HistoryBytes and DelayedBytes limit what is stored under its topics. Like QueuedBytes, they
	// apply to every publisher.
	RetainedBytes int64 `json:"retained_bytes"`
	HistoryBytes  int64 `json:"history_bytes"`
	DelayedBytes  int64 `json:"delayed_bytes"`
}

// quotaKind identifies a field of TenantQuota.
type quotaKind int

const (
	quotaConnections quotaKind = iota
	quotaSessions
	quotaSubscriptions
	quotaMessageRate
	quotaByteRate
	quotaQueued
	quotaRetained
	quotaHistory
	quotaDelayed

	quotaKinds = iota
)

var quotaNames = [quotaKinds]string{
	"connections", "sessions", "subscriptions", "messages_per_second", "bytes_per_second", "queued_bytes", "retained_bytes", "history_bytes", "delayed_bytes",
}

func (q *TenantQuota) fields() [quotaKinds]*int64 {
	return [...]*int64{
		&q.Connections, &q.Sessions, &q.Subscriptions, &q.MessagesPerSecond, &q.BytesPerSecond, &q.QueuedBytes, &q.RetainedBytes, &q.HistoryBytes, &q.DelayedBytes,
	}
}

func (q TenantQuota) validate() error {
	for kind, limit := range q.fields() {
		if *limit < -1 {
			return fmt.Errorf("quota %s is %d; use a positive number, 0 for the default, or -1 for unlimited", quotaNames[kind], *limit)
		}
	}
	return nil
}

// withDefaults returns the limits in effect, with 0 for unlimited.
func (q TenantQuota) withDefaults(defaults TenantQuota) TenantQuota {
	for kind, limit := range q.fields() {
		*limit = max(0, cmp.Or(*limit, *defaults.fields()[kind]))
	}
	return q
}

// tenantLimitError marks a rejection by any limit of the topic's tenant.
type tenantLimitError struct{ error }

func (e *tenantLimitError) Unwrap() []error { return []error{e.error, ErrTenantLimit} }

// markLimit marks an error as a rejection by a limit of t, unless t is nil.
func (t *Tenant) markLimit(err error) error {
	if t == nil {
		return err
	}
	return &tenantLimitError{err}
}

// tenantOf returns the tenant of a topic that the client publishes to, or nil.
func (c *Client) tenantOf(topic string) *Tenant {
	if t := c.tenant(); t != nil { // it cannot leave its namespace
		return t
	}
	return c.server.tenants.ofTopic(topic)
}

// quotaError marks the rejections that count as DropTenantQuota.
type quotaError struct{ error }

func (e *quotaError) Unwrap() error { return e.error }

// quotaErrors are preallocated, so that a flood of rejected messages does not allocate.
var quotaErrors = func() (all [quotaKinds]error) {
	for kind, name := range quotaNames {
		all[kind] = &quotaError{&tenantLimitError{protocolErrorf(packets.ErrQuotaExceeded, "the tenant has reached its %s quota", name)}}
	}
	return all
}()

func isQuotaError(err error) bool {
	_, is := errors.AsType[*quotaError](err)
	return is
}

// exceeded counts an exceeded quota, logs it at most once a minute, and returns the error for the client.
func (t *Tenant) exceeded(kind quotaKind) error {
	s := t.ns.server
	t.refused[kind].Add(1)
	now, last := max(1, int64(s.clock.Now())), t.warnedAt[kind].Load()
	if (last == 0 || now-last >= int64(time.Minute)) && t.warnedAt[kind].CompareAndSwap(last, now) && s.limitedWarnings.allows() {
		s.log.Warn("tenant quota reached", "tenant", t.name, "quota", quotaNames[kind], "limit", *t.limits().fields()[kind])
	}
	return quotaErrors[kind]
}

// A connection that exceeds a rate is not read for a while. Rejecting a flood would otherwise take as much CPU time
// from other tenants as accepting it. A longer pause than the burst would keep the tenant below its rate.
const (
	pausePerRefusal = instant(10 * time.Millisecond)
	maximumPause    = instant(time.Second)
)

// refuseAndPause rejects a PUBLISH that enterNamespace has not accepted.
func (in *inbound) refuseAndPause(pub *publication, rt *route, err error) error {
	in.traffic.unchecked++
	in.countRefused(rt.watched)
	flooding := in.resumeAt >= in.now+maximumPause
	in.resumeAt = min(max(in.resumeAt, in.now)+pausePerRefusal, in.now+maximumPause)
	if flooding && pub.sentQoS == 0 { // the log and the reports have enough examples
		in.server.stats.drop(DropTenantQuota, in.self)
		in.server.stats.refuse(packets.ErrQuotaExceeded)
		return nil
	}
	return in.refuse(pub, rt.topic, err)
}

// chargedSize returns the bytes that a message counts against a quota.
func chargedSize(pk *packets.Publish) int {
	const userPropertyOverhead = 5 // its identifier and two lengths, so that empty ones are not free
	p := &pk.Properties
	size := len(pk.Topic) + len(pk.Payload) + len(p.ContentType) + len(p.ResponseTopic) + len(p.CorrelationData)
	for i := range p.User {
		size += userPropertyOverhead + len(p.User[i].Key) + len(p.User[i].Value)
	}
	return size
}

// charge counts a message against both rates, or against neither if it exceeds one.
func (t *Tenant) charge(now instant, bytes int) error {
	if limits := t.limits(); limits.MessagesPerSecond > 0 || limits.BytesPerSecond > 0 {
		if kind, ok := t.takeRates(limits, now, float64(bytes)); !ok {
			return t.exceeded(kind)
		}
	}
	t.countSent(1, bytes)
	return nil
}

// countSent adds a message to the tenant's usage, or with a sign of -1 subtracts one that was rejected after all; t may be nil.
func (t *Tenant) countSent(sign, bytes int) {
	if t != nil {
		t.messages.Add(int64(sign))
		t.bytes.Add(int64(sign * bytes))
	}
}

// tenantRates are two leaky buckets that hold one second's worth. Two ratelimit.Buckets would add a third to the
// cost of a message, whereas these drain only once for each read.
type tenantRates struct {
	messages, bytes float64
	drainedAt       instant
}

func (t *Tenant) takeRates(limits *TenantQuota, now instant, bytes float64) (exceeded quotaKind, ok bool) {
	r, messageRate, byteRate := &t.rates, float64(limits.MessagesPerSecond), float64(limits.BytesPerSecond)
	t.mu.Lock()
	defer t.mu.Unlock()
	if now > r.drainedAt {
		seconds := time.Duration(now - r.drainedAt).Seconds()
		*r = tenantRates{max(0, r.messages-seconds*messageRate), max(0, r.bytes-seconds*byteRate), now}
	}
	switch {
	case messageRate > 0 && r.messages+1 > messageRate:
		return quotaMessageRate, false
	case byteRate > 0 && r.bytes > 0 && r.bytes+bytes > byteRate: // a larger message fits into an empty bucket
		return quotaByteRate, false
	}
	if messageRate > 0 {
		r.messages++
	}
	if byteRate > 0 {
		r.bytes += bytes
	}
	return 0, true
}

// admit applies the limits for queues and histories to a message on the tenant's topics. If the history is full and the
// publisher cannot be told, the message is delivered without being recorded. A tenant that is being deleted records nothing.
func (t *Tenant) admit(rt, to *route, pub *publication) error {
	s, limits := t.ns.server, t.limits()
	if limits.QueuedBytes > 0 && pub.qos > 0 {
		// An MQTT 3.x publisher is rejected by closing its connection, which an operator also uses for other tenants.
		mayReject := pub.sentQoS > 0 && !pub.from.Ending() && (pub.from.tenant() == t || pub.mayRejectForQuota())
		if mayReject && t.queueRoom() < pub.size() && t.anyFull(to, pub.size()) && !t.exempts(pub.from, pub.topic) {
			return t.exceeded(quotaQueued)
		}
		pub.withinQuota = mayReject || t.exempts(pub.from, pub.topic)
	}
	pub.unrecorded = t.Deleted()
	isOverQuota := limits.HistoryBytes > 0 && rt.history != nil &&
		s.histories.Usage(t.name)+int64(len(pub.topic)+len(pub.payload)+len(pub.properties)) > limits.HistoryBytes
	if isOverQuota && !t.exempts(pub.from, pub.topic) {
		if err := t.exceeded(quotaHistory); pub.mayRejectForQuota() && !pub.clearsRetained() {
			return err
		}
		pub.unrecorded = true
		s.stats.drop(DropTenantQuota, pub.from.session.Load())
	}
	return nil
}

// mayRejectForQuota reports whether the publisher would learn that a quota has rejected its message, and could continue
// with the next one. A source or an MQTT bridge would retry it, ahead of the messages for other tenants.
func (pub *publication) mayRejectForQuota() bool {
	if !pub.getsReasonCode() || pub.due || pub.inBatch {
		return false
	}
	if !pub.from.isCollector {
		return true
	}
	sess := pub.from.session.Load()
	return pub.sentQoS > 0 && (sess == nil || !sess.collector.goesToBroker())
}

// markFullQueue marks an error of publisher.admit if one of the tenant's own queues rejects the message; t may be nil.
func (t *Tenant) markFullQueue(err error, to *route, size int64) error {
	if t == nil || refusalReason(err) != DropQueueFull {
		return err
	}
	sessionRejects := t.ns.server.current.Load().Capabilities.QueuePolicy == RejectPublish && t.anyFull(to, size)
	groupRejects := to.hasConsumerGroup(func(q *groupQueue) bool {
		return q.session.tenant() == t && q.session.ownLimits().policy == RejectPublish && q.session.full(size, false)
	})
	if sessionRejects || groupRejects {
		return t.markLimit(err)
	}
	return err
}

func (pub *publication) clearsRetained() bool { return pub.retain && len(pub.payload) == 0 }

// anyFull is route.anyFull for the tenant's own receivers.
func (t *Tenant) anyFull(to *route, size int64) bool {
	for i := range to.receivers {
		switch rc := &to.receivers[i]; {
		case rc.session != nil && rc.session.tenant() == t && rc.qos > 0 && rc.session.full(size, false):
			return true
		case rc.session == nil && rc.group != nil && t.ownsGroup(rc.group) && rc.group.full(to.topic, size):
			return true
		}
	}
	return false
}

// ownsGroup reports whether a shared subscription is the tenant's. The operators can have one with the same filter.
func (t *Tenant) ownsGroup(g *shareGroup) bool {
	if q := g.queue.Load(); q != nil {
		return q.session.tenant() == t
	}
	slots := g.subscribers.slots()
	for i := range slots {
		if sub := slots[i].Load(); sub != nil {
			return sub.session.tenant() == t
		}
	}
	return false
}

var errTenantDeleting = &tenantLimitError{protocolErrorf(packets.ErrNotAuthorized, "the topic's tenant is being deleted")}

// exempts reports whether a message is accepted beyond the size quotas. Otherwise, a tenant could fill a quota to block or
// erase what the operator publishes to a reserved topic. The caller must hold no session lock.
func (t *Tenant) exempts(from *Client, topic string) bool {
	reserver := t.ns.server.tenants.reserver.Load()
	return reserver != nil && from.tenant() == nil && (*reserver).IsReserved(strings.TrimPrefix(topic, t.name+"/"))
}

// checkRetained applies the quota for retained messages; t may be nil.
func (t *Tenant) checkRetained(from *Client, m *Message) error {
	switch {
	case t == nil || len(m.Payload) == 0:
		return nil
	case t.Deleted():
		return errTenantDeleting
	case t.limits().RetainedBytes == 0:
		return nil
	}
	r := &t.ns.server.retained
	growth := m.size() - r.sizeOf(m.Topic)
	isOverQuota := growth > 0 && r.usageOf(t.name)+growth > t.limits().RetainedBytes
	if isOverQuota && !t.exempts(from, m.Topic) {
		return t.exceeded(quotaRetained)
	}
	return nil
}

// checkDelayed applies the quota for delayed messages; t may be nil.
func (t *Tenant) checkDelayed(from *Client, pk *packets.Publish) error {
	if t.Deleted() {
		return errTenantDeleting
	}
	isOverQuota := t != nil && t.limits().DelayedBytes > 0 && t.ns.server.delayed.Usage(t.name)+int64(chargedSize(pk)) > t.limits().DelayedBytes
	if isOverQuota && !t.exempts(from, pk.Topic) {
		return t.exceeded(quotaDelayed)
	}
	return nil
}

// ErrTenantLimit matches the rejection of a message by a limit of its topic's tenant. A rule must not wait for such a
// limit, because the other tenants would wait too. For a collector, the Reason String begins with this error's text.
var ErrTenantLimit = errors.New("a limit of the tenant is reached")
