package mqtt

import (
	"context"
	"errors"
	"slices"

	"github.com/linnetmq/linnet/mqtt/internal/delayed"
	"github.com/linnetmq/linnet/packets"
)

// These errors postpone a due message. A client's message would be rejected instead, and the client would retry.
var (
	errDueNeedsRoom  = errors.New("a queue or history is full and refuses publishers")
	errDueNeedsStore = errors.New("the message must be persisted, but the store is full")
)

// delayedHost implements delayed.Host.
type delayedHost struct {
	server   *Server
	notebook *Notebook
}

func newDelayedScheduler(s *Server) *delayed.Scheduler {
	n := s.delayedRecords
	var tenantOf func(*delayed.Message) string
	if s.options.Tenants {
		tenantOf = s.tenantOfDelayed
	}
	return delayed.New(delayed.Config{
		Host: delayedHost{s, n}, Bucket: n.bucket(), Durable: n.Durable(), TenantOf: tenantOf, SeveralTenants: func() bool { return s.tenants.several.Load() },
		Clock: s.clock, Log: s.log, AllowWarning: s.limitedWarnings.allows, ErrClosed: ErrServerClosed,
		Limits: func() delayed.Limits {
			limits := &s.current.Load().Capabilities
			return delayed.Limits{
				Messages: int64(limits.MaximumDelayedMessages), Bytes: limits.MaximumDelayedBytes,
				MessagesPerPublisher: int64(limits.MaximumDelayedMessagesPerPublisher), BytesPerPublisher: limits.MaximumDelayedBytesPerPublisher,
				MemoryBudget: s.memory.limit(),
			}
		},
	})
}

func (s *Server) tenantOfDelayed(m *delayed.Message) string {
	return s.tenants.chargedID(m.Publish.Topic, m.ClientID, func() []packets.UserProperty { return m.Publish.Properties.User })
}

// runDelayed publishes due messages until the server starts to stop. It runs even if $delayed/ is disabled, for
// the messages that were stored earlier.
func (s *Server) runDelayed() {
	s.delayed.Run(s.stopping, s.done)
}

func (h delayedHost) MemoryTight(topic string) bool {
	return h.server.memory.tightFor(h.server.tenants.ofTopic(topic))
}

func (h delayedHost) Ready() (storeFull bool, err error) {
	s := h.server
	err = s.Ready(context.Background())
	storeFull = errors.Is(err, ErrStoreFull) && !s.repair.rollingBack.Load()
	if storeFull {
		err = nil
	}
	return storeFull, errors.Join(err, s.options.checkLease())
}

func (h delayedHost) Publish(storeFull bool, fill func(delayed.PublishFunc) []string) error {
	run := func(p *publisher) []string {
		return fill(func(m *delayed.Message, login any) (delayed.Outcome, error) { return p.tryDelayed(m, login, storeFull) })
	}
	if storeFull {
		p := h.server.newPublisher(h.server.inline)
		defer p.finish()
		run(p)
		return nil
	}
	return h.notebook.Publish(h.server.inline, func(b *Batch) (markers []Note) {
		for _, key := range run(b.p) {
			markers = append(markers, Note{Key: key, Value: []byte{}})
		}
		return markers
	})
}

// tryDelayed publishes a due message and classifies the result. It counts and logs a message that is dropped.
func (p *publisher) tryDelayed(m *delayed.Message, login any, storeFull bool) (delayed.Outcome, error) {
	values, _ := login.(*[]clientValue) // nil after a restart
	needsNoStore, err := p.publishDelayed(m, values, storeFull)
	switch {
	case err == nil && needsNoStore:
		return delayed.Delivered, nil
	case err == nil:
		return delayed.Published, nil
	case errors.Is(err, errDueNeedsRoom), errors.Is(err, errDueNeedsStore):
		return delayed.TopicBlocked, err
	case errors.Is(err, packets.ErrServerUnavailable), errors.Is(err, errQueueClosed): // such as an authorization backend that is down
		return delayed.ClientBlocked, err
	}
	s, topic := p.server, m.Publish.Topic
	p.countRefused(p.lookup(topic).watched)
	s.stats.drop(refusalReason(err), nil)
	if s.limitedInfo.allows() {
		s.log.Info("delayed message refused at delivery time", "client_id", m.ClientID, "username", m.Username, "topic", topic, "err", err)
	}
	return delayed.Dropped, err
}

// publishDelayed publishes a due message as if its client had just sent it. All checks of a due message
// happen here: its publisher must not be banned or deleted, the ACL applies, and OnPublish hooks run unless
// they delayed the message themselves.
func (p *publisher) publishDelayed(m *delayed.Message, values *[]clientValue, storeFull bool) (needsNoStore bool, err error) {
	s := p.server
	p.client = s.NewClient(nil, m.Listener, m.ClientID, m.Inline).impersonate(m.Listener, remoteOf(m), values)
	p.client.username, p.client.version = m.Username, m.Version
	if self := s.registry.find(m.ClientID); self != p.self { // No Local is based on the ClientID [MQTT-3.8.3-3]
		p.self, p.routes, p.last = self, nil, nil
	}
	if err := p.client.restoreNamespace(); err != nil {
		return false, err
	}
	set, rt := p.client.hooks(), p.lookup(m.Publish.Topic)
	pub := publication{router: &p.router, from: p.client, dup: m.Repeat, due: true, storeFull: storeFull}
	err = errHookPanic
	s.guard(func() {
		if revoked := set.checkRevocation(p.client); revoked != nil {
			err = revoked
			return
		}
		if m.SentTo == "" {
			p.loadLimits()
			_, err = p.distribute(set, &pub, rt, &m.Publish, nil)
			return
		}
		sent := m.Publish
		sent.Topic = m.SentTo
		if denied := p.authorize(set, &sent, false); denied != nil {
			err = denied
			return
		}
		_, err = p.fanOut(set, &pub, rt, &m.Publish, nil)
	})
	return pub.needsNoStore, err
}

// admitDue replaces admit for a delayed message. Conditions that would reject a client's message postpone
// this one instead.
func (p *publisher) admitDue(to *route, pub *publication) error {
	s := p.server
	if pub.needsNoStore = !s.needsStore(to, pub); pub.storeFull && !pub.needsNoStore {
		return errDueNeedsStore
	}
	if pub.qos == 0 {
		return nil
	}
	if err := to.openQueues(); err != nil {
		return err
	}
	err := p.admitByPolicy(to, pub)
	if errors.Is(err, packets.ErrQuotaExceeded) {
		return errDueNeedsRoom
	}
	return err
}

// needsStore reports whether publishing a message may write to the store.
func (s *Server) needsStore(to *route, pub *publication) bool {
	if pub.retain || to.collectors != nil || s.histories.Match(pub.topic) != nil || to.hasConsumerGroup(func(*groupQueue) bool { return true }) {
		return true
	}
	return pub.qos > 0 && slices.ContainsFunc(to.receivers, func(rc receiver) bool {
		return rc.group != nil || rc.session != nil && rc.qos > 0 && rc.session.backlog != nil
	})
}
