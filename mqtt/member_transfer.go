package mqtt

import (
	"bytes"
	"encoding/json"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// topicTransfer is the topic of a transfer record. Its payload is one line of JSON, followed by the payload
// of the message being moved.
const topicTransfer = "$SYS/member/parcel"

// transferRecord carries a message, a list of subscriptions or a barrier in a merge. It goes through the
// peer's queue at QoS 2, so it keeps its order relative to forwarded messages and is as durable as they are.
type transferRecord struct {
	targetAddress // the session that receives the subscriptions or the message

	Subscriptions []addedSubscription `json:"subscriptions,omitempty"`

	Topic      string    `json:"topic,omitempty"`
	Origin     string    `json:"origin,omitempty"`
	Properties []byte    `json:"properties,omitempty"`
	QoS        byte      `json:"qos,omitempty"`
	Retain     bool      `json:"retain,omitempty"`
	IDs        []uint32  `json:"ids,omitempty"`
	MessageID  versionID `json:"stamp,omitempty"`
	payload    []byte
	expires    instant

	// Barrier asks the peer to reply with the same number in BarrierAck, once all members know its current
	// filters.
	Barrier    uint64 `json:"echo,omitempty"`
	BarrierAck uint64 `json:"echoed,omitempty"`
	// Quiescence marks a Barrier that is not part of a merge. HasProvisional accompanies BarrierAck; see
	// hasProvisionalSessions.
	Quiescence     bool `json:"census,omitempty"`
	HasProvisional bool `json:"stand_ins,omitempty"`
}

// targetAddress identifies a target session.
type targetAddress struct {
	ClientID string `json:"client_id,omitempty"`
	Number   uint64 `json:"number,omitempty"`
	// Owner is the user of the provisional session. Number alone is not enough, because a member without a
	// store reuses numbers after a restart.
	Owner string `json:"owner,omitempty"`
}

func (x *sessionInfo) addressFor(owner string) targetAddress {
	return targetAddress{x.ClientID, x.Number, owner}
}

// findTarget returns the session with the given address, or nil.
func (m *Members) findTarget(a targetAddress) *session {
	sess := m.server.registry.find(a.ClientID)
	if sess == nil || sess.peer != nil || sess.collector != nil || sess.number() != a.Number || !sess.assignOwner(a.Owner) {
		return nil
	}
	return sess
}

type addedSubscription struct {
	Filter            string `json:"filter"`
	QoS               byte   `json:"qos,omitempty"`
	NoLocal           bool   `json:"no_local,omitempty"`
	RetainAsPublished bool   `json:"retain_as_published,omitempty"`
	ID                uint32 `json:"id,omitempty"`
}

func transferRecordOf(to *sessionInfo, owner string, d *delivery) *transferRecord {
	return &transferRecord{
		targetAddress: to.addressFor(owner), MessageID: d.messageID(),
		Topic: d.msg.Topic, Origin: d.msg.Origin, Properties: d.msg.properties,
		QoS: d.qos, Retain: d.retain, IDs: d.subscriptionIDs, payload: d.msg.Payload, expires: d.msg.expires,
	}
}

// size estimates the record's size in the peer's queue.
func (x *transferRecord) size() int64 {
	return messageSize(x.Topic, x.payload, x.Properties) + messageOverhead
}

// enqueue adds transfer records to the peer's queue, and waits until they are stored.
func (p *peer) enqueue(records ...*transferRecord) error {
	s := p.members.server
	r := router{server: s, now: s.clock.Now()}
	for _, x := range records {
		pub := publication{
			router: &r, topic: topicTransfer, payload: append(append(asJSON(x), '\n'), x.payload...), expires: x.expires,
			qos: 2, durability: DurabilityFsync, admitted: true,
		}
		r.beforeUnbatched(p)
		pub.route(&route{topic: topicTransfer, receivers: []receiver{{session: p.session, qos: 2}}})
	}
	if !r.hasChanges() {
		r.flush()
		return nil
	}
	stored := r.commitAwaited(StoreSynced)
	r.flush()
	return <-stored
}

// handleTransfer handles a transfer record. A malformed one is dropped, because the peer would otherwise
// resend it forever.
func (l *link) handleTransfer(in *inbound, pub *publication) {
	m, x := l.members, new(transferRecord)
	head, payload, _ := bytes.Cut(pub.payload, []byte{'\n'})
	if in.unroutedID = 0; pub.topic != topicTransfer || json.Unmarshal(head, x) != nil {
		return
	}
	var ended unsubscribed
	if x.BarrierAck == 0 && !x.Quiescence {
		ended = l.recordTransfer(x.ClientID, in.now)
	}
	switch sess := m.findTarget(x.targetAddress); {
	case x.Barrier != 0:
		m.server.spawn(func() {
			if m.awaitAdvertised(nil) && l.awaitBuilders() {
				_ = l.enqueue(&transferRecord{BarrierAck: x.Barrier, HasProvisional: l.hasProvisionalSessions()}) // the peer repeats an unanswered barrier
			}
		})
	case x.BarrierAck != 0:
		m.mu.Lock()
		if x.BarrierAck > l.ackedBarrier {
			l.ackedBarrier, l.hadProvisional = x.BarrierAck, x.HasProvisional
		}
		m.mu.Unlock()
	case topics.ValidName(x.Topic) != nil:
		if sess != nil {
			sess.importSubscriptions(x.Subscriptions, ended, in.changes(""))
		}
		m.mu.Lock()
		l.stateTransfers.markArrived(x.ClientID)
		m.mu.Unlock()
	case sess == nil:
		in.traffic.matched++
		pub.countDropped(DropSessionEnded, nil)
	case !sess.clientMayGet(x.Topic):
		in.traffic.matched++
		pub.countDropped(DropNotAuthorized, sess)
	default:
		pub.topic, pub.originID, pub.payload, pub.properties, pub.qos, pub.retain = x.Topic, x.Origin, payload, x.Properties, min(2, x.QoS), x.Retain
		if pub.qos == 2 || pub.qos == 1 && x.MessageID != 0 {
			pub.assignID(x.MessageID)
		}
		pub.route(&route{topic: x.Topic, receivers: []receiver{{session: sess, qos: 2, retainAsPublished: true, subscriptionIDs: x.IDs}}})
	}
}

// clientMayGet reports whether the session's client is authorized to receive messages on a topic. It returns
// true if there is no client, because the queue is checked when one connects.
func (s *session) clientMayGet(topic string) bool {
	c := s.current()
	if c == nil {
		return true
	}
	check := c.hooks().deliveryCheck(c, topic)
	return check == nil || (*check)(topic)
}

// importSubscriptions adds the subscriptions that another member granted to the session's client, except
// those that the client has ended since or that exceed its limit.
func (s *session) importSubscriptions(all []addedSubscription, ended unsubscribed, changes *storeChanges) {
	server, c, quota := s.server, s.current(), s.subscriptionQuota(len(all))
	for _, x := range all {
		old := s.subscriptionTo(x.Filter)
		if _, is := ended[x.Filter]; is || x.QoS > 2 || topics.ValidFilter(x.Filter) != nil || old != nil && old.qos >= x.QoS {
			continue
		}
		err := quota.take(x.Filter)
		if err == nil {
			err = s.claimExclusive(x.Filter)
		}
		if err != nil {
			if server.limitedWarnings.allows() {
				server.log.Warn("a subscription that the client made at another member is dropped", "client_id", s.clientID, "filter", x.Filter, "err", err)
			}
			continue
		}
		wanted := packets.Subscription{Filter: x.Filter, NoLocal: x.NoLocal, RetainAsPublished: x.RetainAsPublished, RetainHandling: 2}
		sub := newSubscription(wanted, x.QoS, []uint32{x.ID})
		sub.prefix = server.prefixOf(x.Filter)
		if c != nil && c.hooks().deliveryCheckers != nil {
			_, filter, _ := topics.SplitShare(sub.plain())
			sub.check.Store(c.hooks().deliveryCheck(c, filter))
		}
		server.subscribe(s, sub, changes)
	}
	if now := s.current(); now != nil && now != c {
		server.recheckDeliveries(now.hooks(), now)
	}
	s.requestShared()
}
