package rules

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

const (
	timerPrefix = "s"
	// reconnectGrace is how long devices get to reconnect after a start. It also covers the messages since the last save.
	reconnectGrace = time.Minute
)

// storedTimer is the stored form of a topic that silence tracks. Its JSON field names must not change.
type storedTimer struct {
	Started                   time.Time
	At                        time.Time
	ClientID, Username        string `json:",omitzero"`
	Condition, Target         string `json:",omitzero"`
	QoS                       byte   `json:",omitzero"`
	Retain, Never, Incomplete bool   `json:",omitzero"`
	Original                  bool   `json:",omitzero"`
	Bytes                     int    // as counted against the memory budget
	Publish                   []byte // the payload and the properties, as an MQTT 5.0 packet
}

func encodeTimer(k *entry) (*storedTimer, error) {
	m := k.silent
	pk := packets.Publish{Topic: m.Topic, Payload: m.Payload, Properties: m.Properties}
	encoded, err := pk.Append(nil, packets.V5)
	return &storedTimer{
		Started: time.Now().Add(-time.Since(k.used)), // the wall clock may have been set since
		At:      m.At, ClientID: m.ClientID, Username: m.Username, QoS: m.QoS, Retain: m.Retain,
		Never: m.never, Incomplete: m.incomplete, Original: m.original, Bytes: k.messageBytes, Publish: encoded, Condition: m.condition, Target: m.target,
	}, err
}

func (t *storedTimer) decode() (*lastMessage, error) {
	if t == nil {
		return nil, errOtherRule
	}
	reader := packets.NewReader(bytes.NewReader(t.Publish), 0)
	reader.SetVersion(packets.V5)
	read, err := reader.ReadPacket()
	pk, ok := read.(*packets.Publish)
	if err != nil || !ok {
		return nil, cmp.Or(err, errOtherRule)
	}
	var m bridge.Message
	describe(&m, pk, &mqtt.Collected{At: t.At, ClientID: t.ClientID, Username: t.Username, QoS: t.QoS, Retain: t.Retain})
	return &lastMessage{Message: cloned(&m), never: t.Never, incomplete: t.Incomplete, original: t.Original, restored: t.Started, condition: t.Condition}, nil
}

// restoreTimer adds a stored topic, if it still applies. The caller holds mu, and calls resumeTimers after the last one.
func (s *silence) restoreTimer(topic string, record []byte) error {
	stored := storedGroup{entry: new(entry)}
	invalid := json.Unmarshal(record, &stored)
	last, err := stored.Timer.decode()
	if err = cmp.Or(invalid, err); err != nil || !s.inherits(topic, last) {
		s.topics.gone = append(s.topics.gone, strings.Clone(topic))
		return err
	}
	k := s.topics.find(topic)
	if k == nil {
		k = s.topics.add(topic, last.ClientID)
	}
	k.silent, k.Tenant, k.stored = last, stored.Tenant, true
	s.topics.setSize(k, stored.Timer.Bytes)
	last.target = cmp.Or(stored.Timer.Target, s.target)
	k.changed = last.target != stored.Timer.Target // it was stored without one
	return nil
}

// resumeTimers sets the deadlines of the restored topics; s may be nil. Devices could not publish while the broker was
// down, so an overdue one gets as much time as it is overdue, up to a full period.
func (s *silence) resumeTimers() {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now, all := time.Now(), slices.Collect(s.topics.all())
	for _, k := range all {
		if started := k.silent.restored; !started.IsZero() {
			left := started.Add(s.after).Sub(now)
			overdue := max(0, -left)
			k.used = now.Add(min(s.after, max(left, reconnectGrace+overdue)) - s.after)
		}
	}
	slices.SortStableFunc(all, func(a, b *entry) int { return a.used.Compare(b.used) })
	for _, k := range all {
		s.topics.order.MoveToFront(s.topics.byKey[k.key])
	}
}

// markReported lets the stored timers be deleted, now that their alarms are queued.
func (s *silence) markReported(all []*lastMessage) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range all {
		switch e := s.topics.byKey[m.Topic]; {
		case !m.stored:
		case e != nil: // the topic has a new timer, which takes over the record
			entryIn(e).stored = true
		default:
			s.topics.gone = append(s.topics.gone, m.Topic)
			s.unsaved.Store(true)
		}
	}
}

// eraseTimers deletes the timers of a rule that no longer has Silence. They would fire if it got one again.
func (h *Hook) eraseTimers() {
	book, from, to, found := h.server.Notebook(notebook), h.name+"/"+timerPrefix, h.name+"/t", false
	_ = book.Range(from, to, func(string, []byte) bool { found = true; return false }) // the next start tries again
	if !found {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
	defer cancel()
	if err := book.DeleteRange(ctx, from, to); err != nil {
		h.log.Warn("cannot delete rule state", "err", err)
	}
}
